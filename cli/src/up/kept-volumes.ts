import type { Volume } from '@muster/clouds/cloud/volumes.ts'
import { formatPrice } from '@muster/clusters/costs/format-costs.ts'
import { formatVolumeCost, monthlyPrice } from '@muster/clusters/costs/volume-costs.ts'
import { withRetries } from '@muster/gateway/retries.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import type { Price } from '@muster/protocol/wire/clusters/clouds.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { CliError } from '../cli-error.ts'
import { confirmVolumeLoss } from '../clouds/volumes.ts'
import type { DataFlags } from '../clusters/confirm-data-loss.ts'
import type { CliDeps } from '../deps.ts'
import { entryOf, loadUpState, type UpState } from '../files/up-state.ts'
import { formatTable } from '../terminal/table.ts'
import { chooseAccount, findAccounts } from './accounts.ts'
import { type AccountApis, nameOfVolume } from './inventory.ts'
import { deleteVolume } from './remove-gateway.ts'
import { type AccountFlags, listAccount, openOwnGateway } from './targets.ts'

/** A cluster's volume, as its cloud lists it. */
export interface KeptVolume {
  readonly name: string
  readonly cloud: string
  readonly gateway: string
  readonly providerId: string
  readonly sizeGiB: number
  /** Per month. */
  readonly price: Price | undefined
  readonly isAttached: boolean
}

/** Adds names and prices to a gateway's volumes. */
export async function describeVolumes(
  deps: CliDeps,
  account: AccountApis,
  gateway: string,
  volumes: readonly Volume[],
): Promise<readonly KeptVolume[]> {
  if (volumes.length === 0) return []
  const catalog = await withRetries(deps, (signal) => account.api.volumes.catalog(signal))
  return volumes.map((volume) => ({
    name: nameOfVolume(volume),
    cloud: account.cloud,
    gateway,
    providerId: volume.id,
    sizeGiB: volume.sizeGiB,
    price: monthlyPrice(catalog?.price, volume.sizeGiB),
    isAttached: volume.attachments.length > 0,
  }))
}

/** `muster volume list` with the cloud's credentials alone. It shows the volumes of all gateways in the account. */
export async function listVolumesInCloud(deps: CliDeps, flags: AccountFlags): Promise<ExitCode> {
  const { terminal } = deps
  const state = await loadUpState(deps)
  const volumes: KeptVolume[] = []
  for (const cloud of cloudsToSearch(state, flags)) {
    const list = await findAccounts(deps, flags.credentials ?? entryOf(state.clouds, cloud ?? '')?.credentials, cloud)
    const { account, inventories } = await listAccount(deps, state, await chooseAccount(deps, list, cloud), flags)
    for (const one of inventories.filter(({ gateway }) => (flags.gateway ?? gateway) === gateway))
      volumes.push(...(await describeVolumes(deps, account, one.gateway, one.volumes)))
  }
  const rows = volumes.map(({ name, cloud, sizeGiB, price, isAttached, gateway, providerId }) => [
    ...[name, cloud, `${sizeGiB} GiB`, price === undefined ? '' : formatPrice(price)],
    ...[isAttached ? 'attached' : 'kept', gateway, providerId],
  ])
  const head = ['VOLUME', 'CLOUD', 'SIZE', 'PRICE PER MONTH', 'STATE', 'GATEWAY', 'PROVIDER ID']
  terminal.print(volumes.length === 0 ? 'No volumes.' : formatTable(terminal, head, rows))
  if (volumes.length > 0) terminal.note(`Total: ${formatVolumeCost(volumes)}.`)
  terminal.printJson({ volumes })
  return EXIT.done
}

/** `muster volume delete` with the cloud's credentials alone. @throws {CliError} not-found, usage, not-allowed */
export async function deleteVolumeInCloud(
  deps: CliDeps,
  reference: string,
  flags: AccountFlags & DataFlags,
): Promise<ExitCode> {
  const state = await loadUpState(deps)
  const matches = []
  for (const cloud of cloudsToSearch(state, flags)) {
    const { account, inventory } = await openOwnGateway(deps, state, { ...flags, cloud })
    const volumes = await describeVolumes(deps, account, inventory?.gateway ?? '', inventory?.volumes ?? [])
    const named = volumes.filter(({ name, providerId }) => name === reference || providerId === reference)
    matches.push(...named.map((volume) => ({ account, volume })))
  }
  const [match, other] = matches
  if (match === undefined) {
    throw new CliError('not-found', `You have no volume ${reference}`, {
      hint: 'See "muster volume list". For a volume of another gateway, add --gateway ID.',
    })
  }
  if (other !== undefined) {
    const ids = matches.map(({ volume }) => `${volume.providerId} (${volume.cloud})`).join(', ')
    throw new CliError('usage', `Several volumes are named ${reference}`, { hint: `Use an ID: ${ids}.` })
  }
  const { account, volume } = match
  if (volume.isAttached) {
    throw new CliError('not-allowed', `${volume.name} is attached to a machine`, { hint: 'Run "muster down" first.' })
  }
  await confirmVolumeLoss(deps, { ...volume, reference: volume.name }, flags)
  await deleteVolume(deps, account, volume.providerId)
  deps.terminal.print(printable(`Deleted volume ${volume.name} in ${volume.cloud}.`))
  deps.terminal.printJson({ volume, isGone: true })
  return EXIT.done
}

/** The named cloud, or else all that `up` has used. Undefined stands for the only account, or the user's choice. */
function cloudsToSearch(
  { clouds }: UpState,
  { cloud, credentials, gateway }: AccountFlags,
): readonly (string | undefined)[] {
  const used = Object.keys(clouds)
  return (cloud ?? credentials ?? gateway) !== undefined || used.length === 0 ? [cloud] : used
}
