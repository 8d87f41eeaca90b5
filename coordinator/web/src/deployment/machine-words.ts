import type { MachinePhase, MachineReport } from '@muster/protocol/wire/deployments.ts'

const PHASES: Readonly<Record<MachinePhase, string>> = {
  desired: 'Waiting to launch',
  asked: 'Requested',
  ambiguous: 'Requested, no response',
  booting: 'Booting',
  joined: 'Joined',
  draining: 'Draining',
  deleting: 'Deleting',
}

/** Where a machine is on its way. */
export function describePhase({ phase, maintenance }: Pick<MachineReport, 'phase' | 'maintenance'>): string {
  if (phase !== 'joined' || maintenance === undefined) return PHASES[phase]
  return maintenance === 'draining' ? 'Draining for maintenance' : 'Drained'
}

const CONTEXTS = { applying: 'applying', configured: 'applied', failed: 'failed' } as const

/** What the context of a machine has come to: `squid@2, applied`. @param wanted - by the definition, if it names one */
export function describeContext({ context }: Pick<MachineReport, 'context'>, wanted: string | undefined): string {
  if (context !== undefined) return `${context.name}@${context.version}, ${CONTEXTS[context.state]}`
  return wanted === undefined ? 'none' : 'none yet'
}
