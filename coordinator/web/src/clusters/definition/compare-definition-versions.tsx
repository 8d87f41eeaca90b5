import { Group, NativeSelect, Stack, Text, Title } from '@mantine/core'
import { compareDefinitions } from '@muster/clusters/definition/compare-definitions.ts'
import { copyDefinition } from '@muster/clusters/sharing/copy-definition.ts'
import type { Cluster, ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'
import { useQuery } from '@tanstack/react-query'
import { useMemo, useState } from 'react'
import { clusterVersionQuery, clusterVersionsQuery } from '../../api/queries.ts'
import { DifferenceList } from '../../shell/difference-list.tsx'
import { QueryView } from '../../shell/query-view.tsx'

interface CompareDefinitionVersionsProps {
  readonly cluster: Pick<Cluster, 'id' | 'owner'>
  /** Version that is initially compared with the latest. @default the previous version */
  readonly since?: number
  readonly title?: string
}

/** Compares two versions of a definition. Renders nothing if there is only one version. */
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

interface DefinitionDifferencesProps {
  readonly before: ClusterDefinition
  readonly after: ClusterDefinition
}

/** Lists the differences between two definitions: services, machines, contexts and clouds. */
function DefinitionDifferences({ before, after }: DefinitionDifferencesProps) {
  const differences = useMemo(() => compareDefinitions(before, after), [before, after])
  if (differences.length === 0) return <Text size="sm">Both versions define the same cluster.</Text>
  return <DifferenceList differences={differences} />
}
