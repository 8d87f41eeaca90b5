import type { InfrastructurePlan, InfrastructureSpec } from '@muster/clouds/cloud/infrastructure.ts'
import { toWireCatalog } from '@muster/clouds/cloud/wire-catalog.ts'
import type { CloudSurvey } from '@muster/clusters/planning/plan-gateways.ts'
import { readGatewayRecord } from '@muster/gateway/access/gateway-records.ts'
import { GATEWAY_MINIMUM, STATE_VOLUME_GIB } from '@muster/gateway/gateway-job.ts'
import { nameOfVolume } from '@muster/gateway/inventory.ts'
import { inspectGateway } from '@muster/gateway/remote/inspect-gateway.ts'
import { withRetries } from '@muster/gateway/retries.ts'
import type { CatalogImage } from '@muster/protocol/wire/clusters/clouds.ts'
import { withoutUndefined } from '@muster/protocol/without-undefined.ts'
import type { CliDeps } from '../deps.ts'
import { gatewayDeps } from '../gateway/gateway-deps.ts'
import { chooseGatewayMachine } from './choose-sizes.ts'
import { surveyComputer } from './local-cloud.ts'
import type { GatewayTarget } from './targets.ts'

/** What was read from a cloud, for the plan and for setting up its gateway. */
export interface Survey extends CloudSurvey {
  readonly credential?: InfrastructurePlan['credential']
  /** Whether the machines on this computer run without acceleration. */
  readonly isEmulated?: boolean
}

/** Reads what the plan needs from a cloud with a gateway, without changing anything. @throws {CloudError} */
export async function surveyCloud(
  deps: CliDeps,
  target: GatewayTarget,
  flags: Parameters<typeof chooseGatewayMachine>[1],
): Promise<Survey> {
  const { cloud, account, inventory, choices, listed } = target
  const { api, driver } = account
  const extras = { ...api.traits, defaultImage: undefined, guestImages: [] }
  const common = {
    cloud,
    driver,
    volumes: inventory.volumes.map((volume) => ({ name: nameOfVolume(volume), sizeGiB: volume.sizeGiB })),
  }
  if (account.isLocal) {
    const { processes, emulation } = await surveyComputer(deps, choices.hasCoordinator)
    return {
      ...common,
      hasAgent: listed?.isOnline === true,
      catalog: toWireCatalog(await api.catalog(deps.signal), extras),
      resources: processes,
      problems: emulation === undefined ? [] : [{ ...emulation, severity: 'warning' }],
      cpuQuotas: [],
      gateway: undefined,
      isEmulated: emulation !== undefined,
    }
  }
  const [available, storage, infrastructure] = await Promise.all([
    withRetries(deps, (signal) => api.catalog(signal)),
    withRetries(deps, (signal) => api.volumes.catalog(signal)),
    // The plan says if the user's own credential is needed, and the user is asked afterwards.
    withRetries(deps, (signal) => account.infrastructure.plan({ ...specOf(target), mayCopyCredential: true }, signal)),
  ])
  const { resources, problems, credential, cpuQuotas = [], isAlwaysPublic } = infrastructure
  const catalog = toWireCatalog(available, {
    ...extras,
    machineExtras: { ...extras.machineExtras, ...withoutUndefined({ isAlwaysPublic }) },
    volumes: {
      isSupported: storage !== undefined,
      ...withoutUndefined({
        price: storage?.price,
        freeGiB: storage?.quota.sizeGiB,
        freeVolumes: storage?.quota.volumes,
      }),
    },
  })
  const hasInstance = inventory.instances.length > 0
  const launch = hasInstance ? (await readGatewayRecord(deps, choices.gateway))?.launch : undefined
  const chosen = chooseGatewayMachine({ cloud, catalog }, flags)
  // A gateway that exists keeps its flavor, and so its price.
  const flavor = flags.gatewayFlavor === undefined ? catalog.flavors.find(({ id }) => id === launch?.flavor) : undefined
  const choice = 'refusal' in chosen || flavor === undefined ? chosen : { ...chosen, flavor }
  const architecture = architectureOf('refusal' in choice ? {} : choice.image)
  const inspection = await inspectGateway(gatewayDeps(deps), { ...specOf(target), cloud: api, architecture })
  return {
    ...common,
    hasAgent: listed?.isOnline === true && hasInstance,
    catalog,
    resources,
    problems: problems.map(({ message, hint }) => ({ severity: 'error', message: `${cloud}: ${message}`, hint })),
    cpuQuotas,
    credential,
    gateway: {
      ...inspection,
      id: choices.gateway,
      hasCoordinator: choices.hasCoordinator,
      choice,
      hasInstance,
      diskGiB: GATEWAY_MINIMUM.diskGiB,
      stateVolumeGiB: STATE_VOLUME_GIB,
    },
  }
}

/** What to set up for a cloud's gateway. */
export function specOf({
  choices: { gateway, hasCoordinator, sshFrom, mayCopyCredential, isOpen = false },
}: GatewayTarget): InfrastructureSpec {
  return { gateway, hasCoordinator, sshFrom, mayCopyCredential, isOpen }
}

/** The architecture of the programs that run on an image. */
export function architectureOf({ architecture }: Pick<CatalogImage, 'architecture'>): 'x64' | 'arm64' {
  return architecture === 'arm64' ? 'arm64' : 'x64'
}
