import { Button, Group, NativeSelect, TagsInput, Text, Textarea, TextInput } from '@mantine/core'
import {
  Category,
  defaultAppearance,
  EntryIcon,
  MAX_TAGS,
  type MarketEntryDetails,
} from '@muster/protocol/wire/contexts/market.ts'
import { useQuery } from '@tanstack/react-query'
import { useState } from 'react'
import { metaQuery } from '../api/queries.ts'
import { Form } from '../shell/form.tsx'
import { ProblemAlert } from '../shell/problem-alert.tsx'
import { CATEGORIES, ListingIcon } from './appearance.tsx'
import { usePublish } from './market-queries.ts'

/** The context or cluster to publish, at its latest version. */
export interface Publishable {
  readonly id: string
  readonly name: string
  readonly version: number
  /** The owner's description, used as the initial summary. */
  readonly description: string
}

interface PublishFormProps {
  readonly thing: Publishable
  readonly entry: MarketEntryDetails | null
}

/** Form for a listing's details, with the publish button. It is shown only after the private value check. */
export function PublishForm({ thing, entry }: PublishFormProps) {
  const initial = entry ?? defaultAppearance(thing)
  const [title, setTitle] = useState(initial.title)
  const [category, setCategory] = useState(initial.category)
  const [icon, setIcon] = useState(initial.icon)
  const [summary, setSummary] = useState(entry?.summary ?? thing.description.split('\n')[0]?.slice(0, 200) ?? '')
  const [license, setLicense] = useState(entry?.license ?? '')
  const [tags, setTags] = useState<readonly string[]>(entry?.tags ?? [])
  const [description, setDescription] = useState(entry?.description ?? '')
  const publish = usePublish(thing.id)
  const { data: meta } = useQuery(metaQuery)
  const { version } = thing
  const isComplete = title.trim() !== '' && summary.trim() !== '' && license.trim() !== ''
  const submit = () => {
    if (!isComplete) return
    const listing = {
      title: title.trim(),
      category,
      icon,
      summary: summary.trim(),
      license: license.trim(),
      tags: [...tags],
      description,
    }
    // This page has already checked for private values.
    publish.mutate({ version, ...listing, isAllPublic: true })
  }
  return (
    <Form onSubmit={submit}>
      {publish.error !== null && <ProblemAlert error={publish.error} />}
      <Group align="flex-end">
        <TextInput
          label="Title"
          flex="1 1 240px"
          value={title}
          maxLength={100}
          onChange={(event) => setTitle(event.currentTarget.value)}
          required
        />
        <NativeSelect
          label="Category"
          data={Category.enum.map((value) => ({ value, label: CATEGORIES[value].label }))}
          value={category}
          onChange={(event) => setCategory(event.currentTarget.value as Category)}
        />
        <NativeSelect
          label="Icon"
          data={EntryIcon.enum}
          value={icon}
          onChange={(event) => setIcon(event.currentTarget.value as EntryIcon)}
        />
        <ListingIcon icon={icon} category={category} size={36} />
      </Group>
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
        onChange={(terms) => setTags([...new Set(terms.map(tagOf).filter((tag) => tag !== ''))])}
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
      {meta?.isMarketPublic && (
        <Text size="sm">This market is public: anyone can read this listing and your username without signing in.</Text>
      )}
      <Group>
        <Button type="submit" loading={publish.isPending} disabled={!isComplete}>
          {entry?.version === version ? 'Save listing' : `Publish version ${version}`}
        </Button>
      </Group>
    </Form>
  )
}

/** Normalizes user input into a valid tag. */
function tagOf(term: string): string {
  return term
    .toLowerCase()
    .replace(/[^a-z0-9]+/g, '-')
    .replace(/^-/, '')
    .slice(0, 30)
    .replace(/-$/, '')
}
