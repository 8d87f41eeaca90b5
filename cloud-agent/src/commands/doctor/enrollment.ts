import { agentFingerprint } from '@muster/clusters/deploy/agent-pins.ts'
import type { AgentSettings } from '../../config/agent-settings.ts'
import { requireAgentKeys } from '../../enrollment/agent-keys.ts'
import { type Enrollment, readEnrollment, requireEnrollment } from '../../enrollment/enrollment.ts'
import { openApi } from '../open-api.ts'
import { type CheckResult, tryCheck } from './check.ts'

/** Checks the state folder, the enrollment, and that the coordinator is reachable. */
export async function checkEnrollment(
  { stateFolder }: AgentSettings,
  signal: AbortSignal,
): Promise<readonly CheckResult[]> {
  const stateFolderCheck = await tryCheck('state folder', async () => {
    // There are no keys to check before the first enrollment.
    const existing = await readEnrollment(stateFolder)
    if (existing !== undefined) await requireAgentKeys(stateFolder, existing)
    return stateFolder
  })
  let enrollment: Enrollment | undefined
  const enrollmentCheck = await tryCheck('enrollment', async () => {
    enrollment = await requireEnrollment(stateFolder)
    const { identity, sealing } = await requireAgentKeys(stateFolder, enrollment)
    return `cloud ${enrollment.agent.name} at ${enrollment.coordinatorUrl}, agent key ${agentFingerprint({ peer: identity.peer, sealing })}`
  })
  if (enrollment === undefined) return [stateFolderCheck, enrollmentCheck]
  return [stateFolderCheck, enrollmentCheck, await checkCoordinator(enrollment, signal)]
}

async function checkCoordinator({ coordinatorUrl }: Enrollment, signal: AbortSignal): Promise<CheckResult> {
  const result = await tryCheck('coordinator', async () => {
    const { version } = await openApi(coordinatorUrl).meta({ signal })
    return `${coordinatorUrl} is reachable (${version})`
  })
  return result
}
