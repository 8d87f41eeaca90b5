import { Paper, Stack, Text, Title } from '@mantine/core'
import { useDebouncedValue } from '@mantine/hooks'
import type { DeploymentDraft } from '@muster/clusters/deploy/deploy-cluster.ts'
import { formatPlanCosts } from '@muster/clusters/deploy/format-plan-costs.ts'
import { isDeployable } from '@muster/clusters/planning/plan-deployment.ts'
import { keepPreviousData, useQuery } from '@tanstack/react-query'
import { NameTaken } from '../../deployment/plan/plan-changes.tsx'
import { PlanProblems } from '../../deployment/plan/plan-view.tsx'
import { draftQuery, type PlanTarget } from '../../deployment/plan/use-deployment-plan.ts'
import { ProblemAlert } from '../../shell/problem-alert.tsx'

/** Debounce delay before an edited definition is planned again. */
const DEBOUNCE_MS = 300

/** The plan of a definition that is being edited. */
export interface Estimate {
  /** Until `isCurrent`, this is the plan of an earlier text. */
  readonly draft: DeploymentDraft | undefined
  readonly isCurrent: boolean
  /** The existing cluster whose name a new one has. */
  readonly namesake: DeploymentDraft['existingCluster']
  readonly canDeploy: boolean
  readonly error: Error | null
  readonly retry: () => void
}

/** Plans a definition as it changes. @param target - memoized; undefined while there is nothing to plan */
export function useEstimate(target: PlanTarget | undefined): Estimate {
  const [settled] = useDebouncedValue(target, DEBOUNCE_MS)
  const query = useQuery({ ...draftQuery(settled, {}), placeholderData: keepPreviousData })
  const namesake = target?.id === undefined ? query.data?.existingCluster : undefined
  const draft = namesake === undefined ? query.data : undefined
  return {
    draft,
    isCurrent: target === settled && query.isSuccess && !query.isPlaceholderData,
    namesake,
    canDeploy: target !== undefined && draft !== undefined && isDeployable(draft.plan),
    error: query.error,
    retry: () => void query.refetch(),
  }
}

interface EstimatePanelProps {
  readonly estimate: Estimate
  /** Why there is nothing to plan. */
  readonly obstacle: string | undefined
}

/** The live price, and whatever would keep the cluster from working. */
export function EstimatePanel({ estimate, obstacle }: EstimatePanelProps) {
  return (
    <Paper component="section" withBorder p="md" aria-label="Estimate">
      <Title order={2} mb="xs">
        Estimate
      </Title>
      <Stack gap="sm" aria-live="polite">
        {obstacle === undefined ? <EstimateResult {...estimate} /> : <Text size="sm">{obstacle}</Text>}
      </Stack>
    </Paper>
  )
}

function EstimateResult({ draft, isCurrent, namesake, canDeploy, error, retry }: Estimate) {
  if (error !== null) return <ProblemAlert error={error} onRetry={retry} />
  if (namesake !== undefined) return <NameTaken cluster={namesake} />
  if (draft === undefined) return <Text size="sm">Calculating…</Text>
  return (
    <>
      {canDeploy &&
        formatPlanCosts(draft).map(({ label, value }) => (
          <div key={label}>
            <Text size="xs" c="dimmed">
              {label}
            </Text>
            <Text size="sm" fw={600} c={isCurrent ? 'inherit' : 'dimmed'}>
              {value}
            </Text>
          </div>
        ))}
      <PlanProblems plan={draft.plan} />
    </>
  )
}
