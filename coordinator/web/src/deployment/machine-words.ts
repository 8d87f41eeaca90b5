import type { MachinePhase, MachineReport } from '@muster/protocol/wire/deployments.ts'

const PHASES: Readonly<Record<MachinePhase, string>> = {
  wanted: 'Waits to be started',
  asked: 'Asked for',
  ambiguous: 'Requested, answer lost',
  booting: 'Boots',
  joined: 'Has joined',
  draining: 'Finishes its work',
  deleting: 'Is being deleted',
}

/** Where a machine is on its way. */
export function describePhase({ phase, maintenance }: Pick<MachineReport, 'phase' | 'maintenance'>): string {
  if (phase !== 'joined' || maintenance === undefined) return PHASES[phase]
  return maintenance === 'draining' ? 'Finishes its work, and stays' : 'Stays without work'
}

const CONTEXTS = { applying: 'is being applied', configured: 'applied', failed: 'failed' } as const

/** What the context of a machine has come to: `squid@2, applied`. @param wanted - by the definition, if it names one */
export function describeContext({ context }: Pick<MachineReport, 'context'>, wanted: string | undefined): string {
  if (context !== undefined) return `${context.name}@${context.version}, ${CONTEXTS[context.state]}`
  return wanted === undefined ? 'none' : 'none yet'
}
