import { formatDeployedContext } from '@muster/protocol/format/deployed-context.ts'
import type { MachineReport } from '@muster/protocol/wire/clusters/deployments.ts'

const CONTEXTS = { applying: 'applying', configured: 'applied', partial: 'partly applied', failed: 'failed' } as const

/**
 * Formats a machine's context and its status, such as `squid@2, applied`.
 *
 * @param expected - the context named in the definition, if any
 */
export function describeContext({ context }: Pick<MachineReport, 'context'>, expected: string | undefined): string {
  if (context !== undefined) return `${formatDeployedContext(context)}, ${CONTEXTS[context.state]}`
  return expected === undefined ? 'none' : 'none yet'
}
