import { Alert, Button, Paper, Stack, Text } from '@mantine/core'
import type { Claim } from '@muster/protocol/wire/machines/pairings.ts'
import { IconShieldExclamation } from '@tabler/icons-react'
import { StepTitle } from '../applying/step-title.tsx'
import { FactList } from '../shell/fact-list.tsx'
import { CancelOr } from '../shell/form.tsx'
import { AgeText } from '../shell/time/age-text.tsx'

interface MachineCardProps {
  readonly claim: Claim
  readonly isPending: boolean
  readonly onConfirm: () => void
  readonly onCancel: () => void
}

/** Shows the machine that was found and asks the user to confirm that it is theirs. */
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
        <CancelOr onCancel={onCancel}>
          <Button loading={isPending} onClick={onConfirm}>
            Yes, this is my machine
          </Button>
        </CancelOr>
      </Stack>
    </Paper>
  )
}

/** Lists the details that the machine reported, and the address it connected from. */
function ClaimFacts({ claim }: { readonly claim: Claim }) {
  const { facts } = claim
  return (
    <FactList
      facts={[
        { label: 'Hostname', value: <b>{facts.hostname}</b> },
        { label: 'Operating system', value: facts.os },
        { label: 'Addresses', value: facts.addresses.join(', ') },
        { label: 'Connected from', value: claim.seenFrom },
        { label: 'Size', value: describeMachineSize(facts.cpus, facts.memoryMiB, facts.architecture) },
        { label: 'Booted', value: <AgeText at={facts.bootedAt} /> },
        { label: 'Image', value: facts.image },
        { label: 'MAC address', value: facts.mac },
        { label: 'Machine ID', value: facts.machineUuid },
      ]}
    />
  )
}

function describeMachineSize(cpus: number, memoryMiB: number, architecture: string): string {
  const memory = memoryMiB >= 1024 ? `${(memoryMiB / 1024).toFixed(1).replace(/\.0$/, '')} GiB` : `${memoryMiB} MiB`
  return `${cpus} ${cpus === 1 ? 'CPU' : 'CPUs'}, ${memory}, ${architecture}`
}
