import {
  addAdministrator,
  findAdministrator,
  listAdministrators,
  removeAdministrator,
} from '@muster/clusters/deploy/administrators.ts'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { keysFingerprint } from '@muster/protocol/orders/keys-fingerprint.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import { openOwnerClient, openReadingClient } from '../auth/owner-client.ts'
import type { CliDeps } from '../deps.ts'
import type { Shareable } from '../sharing/permissions.ts'
import type { SignedRight } from '../sharing/share-resource.ts'

/** `--right administer`: the owner signs the user's keys into the cluster's list of co-administrators. */
export const ADMINISTER: SignedRight = {
  async grant(deps, api, cluster, person, isConfirmed) {
    const { terminal, signal } = deps
    const client = await openOwnerClient(deps, api)
    client.requireAdmitted()
    const guest = await findAdministrator(client, cluster, person, { signal })
    const fingerprint = keysFingerprint(guest.clients)
    const [login, name] = [printable(person), printable(cluster.name)]
    terminal.note(
      `${login} will be root on the machines of ${name}, can read its secrets, and can launch and delete machines at your expense.`,
    )
    terminal.note(
      `The fingerprint of ${login}'s keys is ${fingerprint}. Ask ${login} to compare it with "muster device list".`,
    )
    if (!isConfirmed && !(await terminal.confirm(`Make ${login} a co-administrator of ${name}?`, signal))) {
      throw new CliError('declined', 'Nothing was changed')
    }
    await addAdministrator(client, cluster, guest, { signal, now: deps.clock.now() })
    const { account } = await api.accounts.session({ signal })
    terminal.print(`${login} is now a co-administrator of ${name}, and refers to it as ${account.login}/${name}.`)
    return { fingerprint }
  },

  async revoke(deps, api, cluster, person) {
    const { terminal, signal } = deps
    // A co-administrator cannot leave: the list is the owner's.
    if (cluster.owner !== undefined && cluster.isAdministered !== true) return false
    const client = await openClientFor(deps, api, cluster)
    if (client === undefined) return false
    if (!(await removeAdministrator(client, cluster, person, { signal, now: deps.clock.now() }))) return false
    terminal.print(`${printable(person)} is no longer a co-administrator of ${printable(cluster.name)}.`)
    terminal.note(
      `${printable(person)} may have copied its secrets. To replace them, run "muster up FILE --rotate-secrets", and check in that plan what ${printable(person)} has changed.`,
    )
    return true
  },

  async list(deps, api, cluster) {
    const administrators = await listAdministrators(await openReadingClient(deps, api), cluster, {
      signal: deps.signal,
    })
    for (const { login } of administrators.filter(({ isOutdated }) => isOutdated)) {
      deps.terminal.note(
        `${login}'s clients have changed. To sign the current ones, run: muster share cluster ${cluster.name} ${login} --right administer`,
      )
    }
    return administrators.map(({ login, fingerprint }) => ({ with: login, right: 'administer', fingerprint }))
  },
}

/** Undefined for a cluster that nobody has signed, so that ending an ordinary share of it needs no keys. */
async function openClientFor(deps: CliDeps, api: ApiClient, { id }: Shareable) {
  const { definition } = await api.clusters.signed(id, { signal: deps.signal })
  return definition === undefined ? undefined : await openOwnerClient(deps, api)
}
