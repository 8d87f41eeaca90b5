import { Button } from '@mantine/core'
import { IconPlugConnected } from '@tabler/icons-react'
import { useQuery } from '@tanstack/react-query'
import { Link } from '@tanstack/react-router'
import { clusterMachinesQuery } from '../../api/deployment-queries.ts'
import { machinesQuery } from '../../api/queries.ts'
import { BootSection } from '../../bootstrap/boot-section.tsx'
import { computersQuery } from '../../computers/computer-queries.ts'
import { ComputerSection } from '../../computers/computer-section.tsx'
import { MachineLists } from '../../machines/machine-lists.tsx'
import { NoMachines } from '../../machines/no-machines.tsx'
import { Page } from '../../shell/page.tsx'
import { QueryView } from '../../shell/query-view.tsx'

/** `/machines` */
export function MachinesPage() {
  const machines = useQuery(machinesQuery)
  const clusters = useQuery(clusterMachinesQuery)
  const { data: computers = [] } = useQuery(computersQuery)
  return (
    <Page
      title="Machines"
      lead="Your paired machines and the machines in your clusters."
      actions={
        <Button leftSection={<IconPlugConnected size={18} />} renderRoot={(props) => <Link to="/pair" {...props} />}>
          Pair a machine
        </Button>
      }
    >
      <ComputerSection computers={computers} />
      <QueryView query={machines} what="machines">
        {(paired) => (
          <QueryView query={clusters} what="cluster machines">
            {(inClusters) =>
              paired.length + inClusters.length === 0 ? (
                computers.length === 0 && <NoMachines />
              ) : (
                <MachineLists receivedAt={clusters.dataUpdatedAt} paired={paired} clusters={inClusters} />
              )
            }
          </QueryView>
        )}
      </QueryView>
      <BootSection />
    </Page>
  )
}
