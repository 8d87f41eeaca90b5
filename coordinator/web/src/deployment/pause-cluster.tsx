import { Alert, Button } from '@mantine/core'
import { IconPlayerPause, IconPlayerPlay } from '@tabler/icons-react'
import { usePauseCluster } from '../api/deployment-mutations.ts'
import { Dialog } from '../shell/dialog.tsx'
import { ProblemAlert } from '../shell/problem-alert.tsx'

interface PauseClusterProps {
  readonly clusterId: string
  readonly isPaused: boolean
}

/** Button that pauses launches, or a notice with a resume button while the cluster is paused. */
export function PauseCluster({ clusterId, isPaused }: PauseClusterProps) {
  const pause = usePauseCluster(clusterId)
  const button = (
    <>
      <Button
        variant="default"
        leftSection={isPaused ? <IconPlayerPlay size={16} /> : <IconPlayerPause size={16} />}
        loading={pause.isPending}
        onClick={() => pause.mutate(!isPaused)}
      >
        {isPaused ? 'Resume cluster' : 'Pause'}
      </Button>
      <Dialog
        isOpen={pause.error !== null}
        onClose={pause.reset}
        title={`Could not ${isPaused ? 'resume' : 'pause'} the cluster`}
      >
        {pause.error !== null && <ProblemAlert error={pause.error} />}
      </Dialog>
    </>
  )
  if (!isPaused) return button
  return (
    <Alert color="yellow" variant="light" icon={<IconPlayerPause />} title="The cluster is paused" role="status">
      <p>No new machines are launched. Running machines finish their jobs, and idle workers are removed.</p>
      {button}
    </Alert>
  )
}
