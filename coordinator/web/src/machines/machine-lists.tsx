import { TextInput, Title } from '@mantine/core'
import type { ClusterMachines } from '@muster/protocol/wire/clusters/cluster-status.ts'
import type { Machine } from '@muster/protocol/wire/machines/machines.ts'
import { IconSearch } from '@tabler/icons-react'
import { useState } from 'react'
import { NoMatch } from '../shell/no-match.tsx'
import { UnlessStale } from '../status/unless-stale.tsx'
import { ClusterMachineList } from './cluster-machine-list.tsx'
import { MachineTable } from './machine-table.tsx'
import { matchClusters, matchesMachine } from './match-machine.ts'

interface MachineListsProps {
  readonly paired: readonly Machine[]
  readonly clusters: readonly ClusterMachines[]
  /** When the clusters were received, in epoch milliseconds. */
  readonly receivedAt: number
}

/** Searchable list of all of the account's machines: paired machines first, then those of each cluster. */
export function MachineLists({ paired, clusters, receivedAt }: MachineListsProps) {
  const [search, setSearch] = useState('')
  const shown = paired.filter((machine) => matchesMachine(machine, search))
  const shownClusters = matchClusters(clusters, search)
  return (
    <>
      <TextInput
        type="search"
        aria-label="Search machines"
        placeholder="Search by name, address or context"
        leftSection={<IconSearch size={16} />}
        maw={420}
        value={search}
        onChange={(event) => setSearch(event.currentTarget.value)}
      />
      {shown.length + shownClusters.length === 0 && <NoMatch search={search} />}
      {shown.length > 0 && <MachineTable machines={shown} />}
      {shownClusters.length > 0 && (
        <>
          <Title order={2}>In clusters</Title>
          <UnlessStale receivedAt={receivedAt}>
            <ClusterMachineList clusters={shownClusters} />
          </UnlessStale>
        </>
      )}
    </>
  )
}
