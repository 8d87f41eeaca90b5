import { Anchor } from '@mantine/core'

interface HelpLinkProps {
  /** Path of a document relative to `docs/`, without the extension. */
  readonly document: string
  /** The topic, used in the link's accessible name. */
  readonly about: string
}

/** Link to a help page. It opens in a new tab so that unsaved input is kept. */
export function HelpLink({ document, about }: HelpLinkProps) {
  return (
    <Anchor inherit href={`/help/${document}.html`} target="_blank" aria-label={`Learn more about ${about}`}>
      Learn more
    </Anchor>
  )
}
