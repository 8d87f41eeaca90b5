import { withoutUndefined } from '@muster/protocol/without-undefined.ts'
import { useQuery } from '@tanstack/react-query'
import { Navigate, useNavigate, useParams, useSearch } from '@tanstack/react-router'
import { machineQuery } from '../../api/queries.ts'
import { ApplyFlow } from '../../applying/apply-flow.tsx'
import { MachineAccess } from '../../machines/machine-access.tsx'
import { useOwner } from '../../orders/owner-query.ts'
import { Page } from '../../shell/page.tsx'
import { QueryView } from '../../shell/query-view.tsx'

/** `/machines/$id/apply`: applies a context to a machine. The selection is kept in the URL, so it survives a reload. */
export function ApplyPage() {
  const { id } = useParams({ from: '/signed-in/machines/$id/apply' })
  const { context, version } = useSearch({ from: '/signed-in/machines/$id/apply' })
  const navigate = useNavigate()
  const machine = useQuery(machineQuery(id))
  const owner = useOwner()
  if (machine.data?.value.status.isComputer === true) return <Navigate to="/machines" replace />
  const name = machine.data?.value.name
  return (
    <Page title={name === undefined ? 'Choose a context' : `Choose a context for ${name}`} width={820} hasOwnFocus>
      <QueryView query={machine} what="machine">
        {({ value }) => (
          <QueryView query={owner} what="browser keys">
            {(self) => (
              <MachineAccess owner={self} machine={value}>
                <ApplyFlow
                  owner={self}
                  machine={value}
                  initial={{ id: context, version }}
                  onProposed={(initial) =>
                    void navigate({
                      to: '/machines/$id/apply',
                      params: { id },
                      search: {
                        ...withoutUndefined({ context: initial.id, version: initial.version }),
                      },
                      replace: true,
                    })
                  }
                />
              </MachineAccess>
            )}
          </QueryView>
        )}
      </QueryView>
    </Page>
  )
}
