import type { Machine } from '@muster/protocol/wire/machines/machines.ts'
import { FactList } from '../shell/fact-list.tsx'
import { AgeText } from '../shell/time/age-text.tsx'
import { MachineContext } from './machine-context.tsx'

/** Lists a paired machine's details. */
export function MachineFactsList({ machine }: { readonly machine: Machine }) {
  const { status } = machine
  return (
    <FactList
      facts={[
        { label: 'Hostname', value: status.hostname },
        { label: 'Addresses', value: status.addresses.join(', ') },
        { label: 'Context', value: <MachineContext context={status.context} /> },
        { label: 'Last seen', value: <AgeText at={machine.lastSeenAt} /> },
        { label: 'Paired', value: <AgeText at={machine.pairedAt} /> },
        { label: 'Agent', value: `version ${status.agentVersion}` },
      ]}
    />
  )
}
