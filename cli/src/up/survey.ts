import type { CloudCatalog } from '@muster/clouds/cloud/cloud.ts'
import type { InfrastructureSpec } from '@muster/clouds/cloud/infrastructure.ts'
import { toWireCatalog } from '@muster/clouds/cloud/wire-catalog.ts'
import { inspectGateway } from '@muster/gateway/remote/inspect-gateway.ts'
import { withRetries } from '@muster/gateway/retries.ts'
import { findCatalog } from '@muster/protocol/api/find-catalog.ts'
import type { CatalogImage } from '@muster/protocol/wire/clusters/clouds.ts'
import type { Coordinator } from '../auth/probe-coordinator.ts'
import { CliError } from '../cli-error.ts'
import type { CliDeps } from '../deps.ts'
import { gatewayDeps } from '../gateway/gateway-deps.ts'
import { chooseGatewayMachine } from './choose-sizes.ts'
import { nameOfVolume } from './inventory.ts'
import { surveyComputer } from './local-cloud.ts'
import type { CloudSurvey } from './plan.ts'
import type { GatewayTarget, Target } from './targets.ts'

/** Reads what the plan needs from one cloud, without changing anything. @throws {CloudError}; {CliError} agent-silent */
export async function surveyCloud(
  deps: CliDeps,
  coordinator: Coordinator,
  target: Target,
  flags: Parameters<typeof chooseGatewayMachine>[1],
): Promise<CloudSurvey> {
  const { cloud } = target
  if (target.type === 'connected') {
    const stored =
      coordinator.state === 'ready' ? await findCatalog(coordinator.api, target.listed, deps.signal) : undefined
    if (stored !== undefined) return { cloud, driver: target.listed.report?.driver, catalog: stored.catalog }
    throw new CliError('agent-silent', `The agent of ${cloud} has not listed its flavors yet`, {
      hint: `See "muster cloud show ${cloud}".`,
    })
  }
  const { account, inventory, choices } = target
  const { api } = account
  const toWire = (listed: CloudCatalog) =>
    toWireCatalog(listed, { ...api.traits, defaultImage: undefined, guestImages: [] })
  const keptVolumes = inventory.volumes.map(nameOfVolume)
  if (account.isLocal) {
    const local = { ...(await surveyComputer(deps, choices.hasCoordinator)), keptVolumes }
    return { cloud, driver: account.driver, catalog: toWire(await api.catalog(deps.signal)), local }
  }
  const [listed, volumes, infrastructure] = await Promise.all([
    withRetries(deps, (signal) => api.catalog(signal)),
    withRetries(deps, (signal) => api.volumes.catalog(signal)),
    // The plan says if the user's own credential is needed, and the user is asked afterwards.
    withRetries(deps, (signal) => account.infrastructure.plan({ ...specOf(target), mayCopyCredential: true }, signal)),
  ])
  const catalog = toWire(listed)
  const machine = chooseGatewayMachine({ cloud, catalog }, flags)
  const architecture = architectureOf('refusal' in machine ? {} : machine.image)
  const gateway = {
    id: choices.gateway,
    hasCoordinator: choices.hasCoordinator,
    machine,
    infrastructure,
    volumes,
    inspection: await inspectGateway(gatewayDeps(deps), { gateway: choices.gateway, cloud: api, architecture }),
    hasInstance: inventory.instances.length > 0,
    keptVolumes,
  }
  return { cloud, driver: account.driver, catalog, gateway }
}

/** What to set up for a cloud's gateway. */
export function specOf({
  choices: { gateway, hasCoordinator, sshFrom, mayCopyCredential },
}: GatewayTarget): InfrastructureSpec {
  return { gateway, hasCoordinator, sshFrom, mayCopyCredential }
}

/** The architecture of the programs that run on an image. */
export function architectureOf({ architecture }: Pick<CatalogImage, 'architecture'>): 'x64' | 'arm64' {
  return architecture === 'arm64' ? 'arm64' : 'x64'
}
