import { Button } from '@mantine/core'
import { usePowerMachine } from '../api/deployment-mutations.ts'
import { ProblemAlert } from '../shell/problem-alert.tsx'

/** Signs a request to start one machine of a sleeping cluster. The others follow. */
export function WakeButton({ clusterId, machine }: { readonly clusterId: string; readonly machine: string }) {
  const power = usePowerMachine(clusterId, machine)
  return (
    <>
      <Button size="compact-sm" loading={power.isPending} onClick={() => power.mutate('start')}>
        Wake up
      </Button>
      {power.error !== null && <ProblemAlert error={power.error} />}
    </>
  )
}
