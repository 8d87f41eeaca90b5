import { Button, Stack, Text } from '@mantine/core'
import { hardwareFacts } from '@muster/protocol/format/hardware.ts'
import type { Hardware } from '@muster/protocol/wire/order-messages.ts'
import { IconCpu } from '@tabler/icons-react'
import { FactList } from '../shell/fact-list.tsx'
import { ProblemAlert } from '../shell/problem-alert.tsx'
import { type MachineTalk, useHardware } from './use-machine.ts'

/** What the machine is made of; read there when asked. */
export function HardwareSection({ talk }: { readonly talk: MachineTalk }) {
  const look = useHardware(talk)
  const hardware = look.data?.hardware
  return (
    <Stack gap="sm" align="flex-start">
      {look.error !== null && <ProblemAlert error={look.error} />}
      {hardware === undefined ? (
        <Button
          size="xs"
          variant="default"
          leftSection={<IconCpu size={16} />}
          loading={look.isPending}
          onClick={() => look.mutate()}
        >
          Show hardware
        </Button>
      ) : (
        <FactList facts={factsOf(hardware)} />
      )}
      {look.isSuccess && hardware === undefined && <Text size="sm">The machine did not report its hardware.</Text>}
    </Stack>
  )
}

function factsOf(hardware: Hardware) {
  return hardwareFacts(hardware).map(({ label, lines }) => ({
    label,
    value: lines.length === 0 ? undefined : lines.map((line) => <div key={line}>{line}</div>),
  }))
}
