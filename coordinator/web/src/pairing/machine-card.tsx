import { Alert, Button, Group, Paper, Stack, Text } from '@mantine/core'
import type { Claim } from '@muster/protocol/wire/pairings.ts'
import { IconShieldExclamation } from '@tabler/icons-react'
import { StepTitle } from '../applying/step-title.tsx'
import { ClaimFacts } from './claim-facts.tsx'

interface MachineCardProps {
  readonly claim: Claim
  readonly isPending: boolean
  readonly onConfirm: () => void
  readonly onCancel: () => void
}

/** Facts of the found machine, and the question whether it is the person's own. */
export function MachineCard({ claim, isPending, onConfirm, onCancel }: MachineCardProps) {
  return (
    <Paper withBorder p={{ base: 'md', sm: 'xl' }} component="section" aria-label="The machine">
      <Stack>
        <StepTitle>Is this your machine?</StepTitle>
        <ClaimFacts claim={claim} />
        <Alert
          color="yellow"
          variant="light"
          icon={<IconShieldExclamation />}
          title="Only continue if this is your machine"
        >
          <Text size="sm">
            Make sure that you started this machine and that its console shows this PIN right now. If you got the PIN
            from a message, a website or another person, cancel: their machine would receive your context with all its
            passwords.
          </Text>
        </Alert>
        <Group justify="flex-end">
          <Button variant="default" onClick={onCancel}>
            Cancel
          </Button>
          <Button loading={isPending} onClick={onConfirm}>
            Yes, this is my machine
          </Button>
        </Group>
      </Stack>
    </Paper>
  )
}
