import { Code, CopyButton, Stack, UnstyledButton } from '@mantine/core'

/** A shell command with a button that copies it. */
export function Command({ text, label = 'Command' }: { readonly text: string; readonly label?: string }) {
  return (
    <Stack gap={4}>
      <Code block className="breakable" style={{ whiteSpace: 'pre-wrap' }} aria-label={label} tabIndex={0}>
        {text}
      </Code>
      <CopyButton value={text}>
        {({ copied, copy }) => (
          <UnstyledButton className="text-button" onClick={copy} style={{ alignSelf: 'flex-end' }}>
            {copied ? 'Copied' : 'Copy command'}
          </UnstyledButton>
        )}
      </CopyButton>
    </Stack>
  )
}
