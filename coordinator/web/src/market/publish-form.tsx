import { Button, Group, Stack, TagsInput, Textarea, TextInput } from '@mantine/core'
import { MAX_TAGS, type MarketEntryDetails } from '@muster/protocol/wire/market.ts'
import { type FormEvent, useState } from 'react'
import { ProblemAlert } from '../shell/problem-alert.tsx'
import { usePublish } from './market-queries.ts'

/** What is published, in its latest version. */
export interface ToPublish {
  readonly id: string
  readonly version: number
  /** What its owner says of it here; the summary begins with it. */
  readonly description: string
}

interface PublishFormProps {
  readonly thing: ToPublish
  readonly entry: MarketEntryDetails | null
}

/** What is said about an entry, and the button that publishes it; shown when everybody may see what it contains. */
export function PublishForm({ thing, entry }: PublishFormProps) {
  const [summary, setSummary] = useState(entry?.summary ?? thing.description.split('\n')[0]?.slice(0, 200) ?? '')
  const [license, setLicense] = useState(entry?.license ?? '')
  const [tags, setTags] = useState<readonly string[]>(entry?.tags ?? [])
  const [description, setDescription] = useState(entry?.description ?? '')
  const publish = usePublish(thing.id)
  const { version } = thing
  const isComplete = summary.trim() !== '' && license.trim() !== ''
  const submit = (event: FormEvent) => {
    event.preventDefault()
    if (!isComplete) return
    const words = { summary: summary.trim(), license: license.trim(), tags: [...tags], description }
    // Private values were found before, on this page.
    publish.mutate({ version, ...words, isAllPublic: true })
  }
  return (
    <form onSubmit={submit}>
      <Stack>
        {publish.error !== null && <ProblemAlert error={publish.error} />}
        <TextInput
          label="Summary"
          description="One sentence"
          value={summary}
          maxLength={200}
          onChange={(event) => setSummary(event.currentTarget.value)}
          required
        />
        <TextInput
          label="License"
          description="Terms of use, for example Apache-2.0 or CC0-1.0"
          value={license}
          maxLength={60}
          onChange={(event) => setLicense(event.currentTarget.value)}
          required
        />
        <TagsInput
          label="Tags"
          description="Search keywords, for example atlas or batch"
          value={[...tags]}
          maxTags={MAX_TAGS}
          splitChars={[',', ' ']}
          onChange={(words) => setTags([...new Set(words.map(tagOf).filter((tag) => tag !== ''))])}
        />
        <Textarea
          label="Description"
          description="How to use it, in Markdown"
          value={description}
          maxLength={30_000}
          autosize
          minRows={5}
          maxRows={20}
          onChange={(event) => setDescription(event.currentTarget.value)}
        />
        <Group>
          <Button type="submit" loading={publish.isPending} disabled={!isComplete}>
            {entry?.version === version ? 'Save listing' : `Publish version ${version}`}
          </Button>
        </Group>
      </Stack>
    </form>
  )
}

/** What somebody has typed, as tags are written. */
function tagOf(word: string): string {
  return word
    .toLowerCase()
    .replace(/[^a-z0-9]+/g, '-')
    .replace(/^-/, '')
    .slice(0, 30)
    .replace(/-$/, '')
}
