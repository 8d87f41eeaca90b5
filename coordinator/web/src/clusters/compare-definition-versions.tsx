import { Group, NativeSelect, Stack, Title } from '@mantine/core'
import { copyDefinition } from '@muster/clusters/definition/copy-definition.ts'
import type { Cluster } from '@muster/protocol/wire/clusters.ts'
import { useQuery } from '@tanstack/react-query'
import { useState } from 'react'
import { clusterVersionQuery, clusterVersionsQuery } from '../api/queries.ts'
import { QueryView } from '../shell/query-view.tsx'
import { DefinitionDifferences } from './definition-differences.tsx'

interface CompareDefinitionVersionsProps {
  readonly cluster: Pick<Cluster, 'id' | 'owner'>
  /** Compared first with the latest. @default the version before that */
  readonly since?: number
  readonly title?: string
}

/** What differs between two versions of a definition; nothing where there is only one. */
export function CompareDefinitionVersions({ cluster, since, title }: CompareDefinitionVersionsProps) {
  const { data: versions = [] } = useQuery(clusterVersionsQuery(cluster.id))
  const [chosen, setChosen] = useState<{ readonly before?: number; readonly after?: number }>({})
  const [latest, previous] = versions
  if (latest === undefined || previous === undefined) return null
  const { before = since ?? previous.version, after = latest.version } = chosen
  const data = versions.map(({ version }) => ({ value: String(version), label: `Version ${version}` }))
  return (
    <Stack>
      {title !== undefined && <Title order={2}>{title}</Title>}
      <Group>
        <NativeSelect
          label="From"
          data={data}
          value={String(before)}
          onChange={(event) => setChosen({ ...chosen, before: Number(event.currentTarget.value) })}
        />
        <NativeSelect
          label="To"
          data={data}
          value={String(after)}
          onChange={(event) => setChosen({ ...chosen, after: Number(event.currentTarget.value) })}
        />
      </Group>
      <TwoVersions cluster={cluster} before={before} after={after} />
    </Stack>
  )
}

interface TwoVersionsProps {
  readonly cluster: Pick<Cluster, 'id' | 'owner'>
  readonly before: number
  readonly after: number
}

function TwoVersions({ cluster: { id, owner }, before, after }: TwoVersionsProps) {
  const [first, second] = [useQuery(clusterVersionQuery(id, before)), useQuery(clusterVersionQuery(id, after))]
  const whose = owner === undefined ? {} : { owner }
  return (
    <QueryView query={first} what="earlier version">
      {({ definition: former }) => (
        <QueryView query={second} what="later version">
          {({ definition }) => (
            <DefinitionDifferences
              before={copyDefinition({ ...whose, definition: former })}
              after={copyDefinition({ ...whose, definition })}
            />
          )}
        </QueryView>
      )}
    </QueryView>
  )
}
