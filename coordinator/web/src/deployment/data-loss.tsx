import { Alert, Checkbox, Stack, Text } from '@mantine/core'
import { type DataLoss, formatDataLoss } from '@muster/clusters/operations/data-loss.ts'
import type { ClusterSlot } from '@muster/protocol/wire/clusters/clusters.ts'
import { IconAlertTriangle } from '@tabler/icons-react'
import { type ReactNode, useState } from 'react'

/** The state of the confirmation that a change may destroy data. */
export interface DataConfirmation {
  /** The warning and its checkbox. Null if no data is lost. */
  readonly warning: ReactNode
  /** Whether the change may go ahead. */
  readonly isGiven: boolean
  /** The machines to sign as `deleteData`. */
  readonly deleteData: ClusterSlot[]
}

/** Shows which data a change destroys, with a checkbox of its own. The box is cleared when the losses change. */
export function useDataConfirmation(losses: readonly DataLoss[]): DataConfirmation {
  const [confirmedKey, setConfirmedKey] = useState<string>()
  const key = JSON.stringify(losses)
  const isChecked = confirmedKey === key
  const warning =
    losses.length === 0 ? null : (
      <Alert color="red" variant="light" icon={<IconAlertTriangle />} title="Data will be lost">
        <Stack gap="xs">
          {losses.map((loss) => (
            <Text key={JSON.stringify(loss.machine)} size="sm" className="breakable">
              {formatDataLoss(loss)}
            </Text>
          ))}
          <Checkbox
            label="Delete this data permanently"
            checked={isChecked}
            onChange={(event) => setConfirmedKey(event.currentTarget.checked ? key : undefined)}
          />
        </Stack>
      </Alert>
    )
  const deleteData = isChecked ? losses.map(({ machine }) => machine) : []
  return { warning, isGiven: isChecked || losses.length === 0, deleteData }
}
