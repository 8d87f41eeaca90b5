import type { MachinePhase, MachineReport } from '@muster/protocol/wire/clusters/deployments.ts'

const PHASES: Readonly<Record<MachinePhase, string>> = {
  pending: 'Waiting to launch',
  requested: 'Requested',
  ambiguous: 'Requested, no response',
  booting: 'Booting',
  joined: 'Joined',
  draining: 'Draining',
  deleting: 'Deleting',
}

/** Returns the label for a machine's lifecycle phase. */
export function describePhase({ phase, maintenance }: Pick<MachineReport, 'phase' | 'maintenance'>): string {
  if (phase !== 'joined' || maintenance === undefined) return PHASES[phase]
  return maintenance === 'draining' ? 'Draining for maintenance' : 'Drained'
}

const CONTEXTS = { applying: 'applying', configured: 'applied', failed: 'failed' } as const

/**
 * Formats a machine's context and its status, such as `squid@2, applied`.
 *
 * @param expected - the context named in the definition, if any
 */
export function describeContext({ context }: Pick<MachineReport, 'context'>, expected: string | undefined): string {
  if (context !== undefined) return `${context.name}@${context.version}, ${CONTEXTS[context.state]}`
  return expected === undefined ? 'none' : 'none yet'
}
