import { findCoordinatorGateway } from '@muster/gateway/gateway-session.ts'
import { bootstrapOwner } from '@muster/gateway/remote/remote-agent.ts'
import { CodedError } from '@muster/protocol/errors/coded-error.ts'
import { Secret } from '@muster/protocol/secret.ts'
import { type Coordinator, probeCoordinator } from '../auth/probe-coordinator.ts'
import { signInAndLink } from '../auth/sign-in.ts'
import { CliError } from '../cli-error.ts'
import type { CliDeps } from '../deps.ts'
import { gatewayDeps } from '../gateway/gateway-deps.ts'

/** Like `probeCoordinator`, but renews a rejected token over ssh if a gateway runs it. */
export async function reachCoordinator(deps: CliDeps): Promise<Coordinator> {
  const { terminal } = deps
  const coordinator = await probeCoordinator(deps)
  if (coordinator.state !== 'failed' || !coordinator.isSignedOut) return coordinator
  const gateway = await findCoordinatorGateway(deps, coordinator.server)
  if (gateway === undefined || 'local' in gateway || deps.environment.token !== undefined) return coordinator
  terminal.note("The gateway's coordinator has rejected this computer's token. Signing in again over ssh.")
  try {
    await signInAndLink(deps, coordinator.server, new Secret((await bootstrapOwner(gatewayDeps(deps), gateway)).token))
  } catch (error) {
    if (!(error instanceof CodedError)) throw error
    return {
      ...coordinator,
      reason: `it rejects this computer's token, and signing in over ssh failed: ${error.message}`,
    }
  }
  return await probeCoordinator(deps)
}

/** The error for a command that cannot do without a coordinator that has failed. */
export function coordinatorError({ server, error }: Extract<Coordinator, { state: 'failed' }>): CodedError<string> {
  return (
    error ?? new CliError('agent-silent', `The coordinator ${server} does not respond`, { hint: 'Try again later.' })
  )
}
