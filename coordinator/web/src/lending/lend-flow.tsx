import { Alert, Button, Code, List, Paper, Stack, Text, Title } from '@mantine/core'
import {
  connectionHint,
  LENDING_NOTICE,
  type LendingPlan,
  type LendingProgress,
  lendingProgressOf,
  listMachine,
  planLending,
} from '@muster/clusters/deploy/lend-machine.ts'
import type { Cluster } from '@muster/protocol/wire/clusters/clusters.ts'
import type { Machine } from '@muster/protocol/wire/machines/machines.ts'
import { IconAlertTriangle } from '@tabler/icons-react'
import { useMutation, useQuery, useQueryClient } from '@tanstack/react-query'
import { Link } from '@tanstack/react-router'
import { api } from '../api/api.ts'
import { browserRandom } from '../api/browser-random.ts'
import { sessionQuery } from '../api/queries.ts'
import { StepLine } from '../applying/step-line.tsx'
import { StepTitle } from '../applying/step-title.tsx'
import { Steps } from '../applying/steps.tsx'
import { connectTo, type Owner } from '../orders/owner-query.ts'
import { ActionBar } from '../shell/action-bar.tsx'
import { ProblemAlert } from '../shell/problem-alert.tsx'

/** A paired machine, and the cluster that it is to join. */
export interface LendFlowProps {
  readonly owner: Owner
  readonly machine: Machine
  readonly cluster: Cluster
  readonly onBack: () => void
}

const PROGRESS_INTERVAL_MS = 1000

/** Makes a paired machine a node of a cluster: one plan, one confirmation, and then its progress. */
export function LendFlow({ owner, machine, cluster, onBack }: LendFlowProps) {
  const queries = useQueryClient()
  const login = useQuery(sessionQuery).data?.account.login ?? ''
  const planning = useQuery({
    queryKey: ['lending-plan', machine.id, cluster.id],
    queryFn({ signal }) {
      const toLend = { owned: connectTo(owner, machine, signal), name: machine.name }
      return planLending(owner.client, cluster, toLend, { signal, login, now: Date.now() })
    },
    staleTime: Number.POSITIVE_INFINITY,
    gcTime: 0,
    retry: false,
  })
  const lending = useMutation({
    async mutationFn(plan: LendingPlan) {
      const { signal } = new AbortController()
      // The contexts stay the same, so their texts come from the deployed bundle.
      const open = async () => undefined
      await listMachine(owner.client, plan, { signal, open, random: browserRandom, now: Date.now() })
      await connectTo(owner, machine, signal).serve(plan.loan)
    },
    onSettled: () => queries.invalidateQueries({ queryKey: ['clusters'] }),
  })
  const plan = planning.isFetching ? undefined : planning.data
  const error = lending.error ?? (planning.isFetching ? null : planning.error)
  const startOver = () => {
    lending.reset()
    void planning.refetch()
  }
  return (
    <Stack>
      <Steps label="Steps" names={['Cluster', 'Changes', 'Join']} position={lending.isSuccess ? 2 : 1} />
      <Paper withBorder p={{ base: 'md', sm: 'xl' }} component="section" aria-label="Add it to a cluster">
        <Stack>
          {error !== null && <ProblemAlert error={error} onRetry={startOver} />}
          {planning.isFetching && <StepLine phase="started" text={`Checking ${machine.name}`} />}
          {plan !== undefined && error === null && !lending.isSuccess && <PlanView plan={plan} />}
          {plan !== undefined && lending.isSuccess ? (
            <Progress plan={plan} cluster={cluster} />
          ) : (
            <ActionBar>
              <Button variant="default" disabled={lending.isPending} onClick={onBack}>
                Back
              </Button>
              {plan !== undefined && error === null && (
                <Button loading={lending.isPending} onClick={() => lending.mutate(plan)}>
                  Lend this machine
                </Button>
              )}
            </ActionBar>
          )}
        </Stack>
      </Paper>
    </Stack>
  )
}

function PlanView({ plan: { machine, draft, onMachine, inCluster, warnings } }: { readonly plan: LendingPlan }) {
  return (
    <>
      <StepTitle>
        Lend {machine.name} to {draft.name}?
      </StepTitle>
      <Changes title={`On ${machine.name}`} lines={onMachine} />
      <Changes title={`In ${draft.name}`} lines={inCluster} />
      {warnings.length > 0 && <Changes title="Warnings" lines={warnings} />}
      <Alert color="yellow" variant="light" icon={<IconAlertTriangle />} role="note">
        {LENDING_NOTICE}
      </Alert>
    </>
  )
}

function Changes({ title, lines }: { readonly title: string; readonly lines: readonly string[] }) {
  return (
    <Stack gap={4}>
      <Title order={3}>{title}</Title>
      <List size="sm" className="breakable">
        {lines.map((line) => (
          <List.Item key={line}>{line}</List.Item>
        ))}
      </List>
    </Stack>
  )
}

const PHASES = { unreachable: 'started', working: 'started', ready: 'done', failed: 'failed' } as const
const TITLES = {
  unreachable: 'is joining',
  working: 'is joining',
  ready: 'is a node of',
  failed: 'is not ready for',
} as const
const FIRST_PROGRESS: LendingProgress = { state: 'working', message: 'starting', hasRunJob: false }

function Progress({ plan, cluster }: { readonly plan: LendingPlan; readonly cluster: Cluster }) {
  const { data: { state, message } = FIRST_PROGRESS } = useQuery({
    queryKey: ['lending-progress', cluster.id, plan.machine.key],
    queryFn: async ({ signal }) => lendingProgressOf(await api.clusters.deployment(cluster.id, { signal }), plan),
    refetchInterval: ({ state: { data } }) => data?.state !== 'ready' && PROGRESS_INTERVAL_MS,
    gcTime: 0,
  })
  const { name } = plan.machine
  return (
    <>
      <StepTitle>{`${name} ${TITLES[state]} ${cluster.name}`}</StepTitle>
      <div role="status">
        <StepLine phase={PHASES[state]} text={`${name}: ${message}`} />
      </div>
      <Text size="sm" c="dimmed">
        {state === 'unreachable' && `Does this take more than a minute? ${connectionHint(plan.loan)} `}
        {state === 'failed' && 'Muster keeps trying. '}
        {state === 'ready'
          ? 'Whoever sits at the machine takes it back with '
          : 'You can close this page. On the machine, the progress is shown by '}
        <Code>sudo muster-agent {state === 'ready' ? 'pause' : 'status'}</Code>.
      </Text>
      <ActionBar>
        <Button renderRoot={(props) => <Link to="/clusters/$id" params={{ id: cluster.id }} {...props} />}>
          View cluster
        </Button>
      </ActionBar>
    </>
  )
}
