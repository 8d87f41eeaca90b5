import { Button, Stack, Title } from '@mantine/core'
import type { MarketEntry } from '@muster/protocol/wire/market.ts'
import { referenceOf } from '@muster/protocol/wire/sharing.ts'
import { IconFileText, IconPlugConnected } from '@tabler/icons-react'
import { useQuery } from '@tanstack/react-query'
import { Link } from '@tanstack/react-router'
import type { ReactNode } from 'react'
import { contextQuery, versionsQuery } from '../api/queries.ts'
import { CopyContext } from '../contexts/copy-context.tsx'
import { PlanDifference } from '../contexts/plan-difference.tsx'
import { TextPlan } from '../contexts/text-plan.tsx'
import { VersionText } from '../contexts/version-text.tsx'
import { ApplyToMachine } from './apply-to-machine.tsx'
import { AskedValues } from './asked-values.tsx'
import { LinkedNote } from './linked-note.tsx'
import { RunHere } from './run-here.tsx'

/** What can be done with a context of the market. */
export function ContextActions({ entry }: { readonly entry: MarketEntry }) {
  const { id, version } = entry
  const { data: context } = useQuery(contextQuery(id))
  return (
    <>
      <Button
        variant="default"
        leftSection={<IconFileText size={16} />}
        renderRoot={(props) => <Link to="/contexts/$id" params={{ id }} search={{}} {...props} />}
      >
        Text and versions
      </Button>
      {context !== undefined && <CopyContext context={context.value} />}
      <RunHere context={referenceOf(entry)} />
      <ApplyToMachine contextId={id} version={version} />
      <Button
        leftSection={<IconPlugConnected size={16} />}
        renderRoot={(props) => <Link to="/pair" search={{ context: id }} {...props} />}
      >
        Use on a new machine
      </Button>
    </>
  )
}

/** What a context of the market asks for, and what it does. */
export function ContextContents({ entry }: { readonly entry: MarketEntry }) {
  return (
    <VersionText contextId={entry.id} version={entry.version}>
      {(text) => (
        <Stack gap="xl">
          <LinkedNote entry={entry} text={text} />
          <Section title="Parameters">
            <AskedValues text={text} />
          </Section>
          <Section title="Preview">
            <TextPlan text={text} />
          </Section>
          <News entry={entry} text={text} />
        </Stack>
      )}
    </VersionText>
  )
}

/** What the version does differently from the one before; nothing for the first. */
function News({ entry: { id, version }, text }: { readonly entry: MarketEntry; readonly text: string }) {
  const { data: versions = [] } = useQuery(versionsQuery(id))
  // The newest comes first. Its owner may have sealed ones in between.
  const before = versions.find((one) => one.version < version && one.format === 'plain')
  if (before === undefined) return null
  return (
    <Section title={`New since version ${before.version}`}>
      <VersionText contextId={id} version={before.version}>
        {(earlier) => <PlanDifference before={earlier} after={text} />}
      </VersionText>
    </Section>
  )
}

function Section({ title, children }: { readonly title: string; readonly children: ReactNode }) {
  return (
    <Stack gap="xs" component="section" aria-label={title}>
      <Title order={2}>{title}</Title>
      {children}
    </Stack>
  )
}
