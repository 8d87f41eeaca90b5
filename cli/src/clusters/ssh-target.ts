import { hostKeySecret, hostKeySeedOf } from '@muster/clusters/deploy/cluster-secrets.ts'
import { openBundle } from '@muster/clusters/deploy/context-bundle.ts'
import { requireDeployed } from '@muster/clusters/deploy/revise-deployment.ts'
import { findLogins, isSimulated, SIMULATED_MACHINES } from '@muster/clusters/status/logins.ts'
import { hostKeyOf } from '@muster/contexts/cluster/host-key.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import type { CliDeps } from '../deps.ts'
import type { SshTarget } from '../ssh/format-config.ts'
import { findOwnUser, isKeyOf } from '../ssh/own-user.ts'
import { findLocalKeys } from '../ssh/public-keys.ts'
import type { ClusterControl } from './cluster-control.ts'

/**
 * Looks up how to reach a cluster. The host keys come from the signed deployment, so a wrong address from the coordinator
 * or an agent only makes the connection fail.
 *
 * @param name - the user; by default whoever runs this command
 * @throws {CliError} not-found, not-ready; {DeployError} not-deployed, secrets-sealed; as `readCluster`
 */
export async function findSshTarget(
  deps: CliDeps,
  control: ClusterControl,
  reference: string,
  name: string | undefined,
): Promise<Omit<SshTarget, 'host'>> {
  const { cluster } = control
  const { client, ...current } = await control.verified()
  const { definition, state } = requireDeployed(current)
  const deployment = await control.findDeployment()
  const [head] = deployment === undefined ? [] : findLogins(definition, deployment)
  if (head !== undefined && isSimulated(head)) {
    throw new CliError('not-found', `Nobody can log in to ${cluster.name}. ${SIMULATED_MACHINES}`, {
      hint: 'In the demo, "muster run -- bash" opens a shell on a worker.',
    })
  }
  const users = state.roster?.users ?? []
  const user =
    name === undefined ? await findOwnUser(deps, control.login, users) : users.find((one) => one.name === name)
  if (user === undefined) {
    throw new CliError(
      'not-found',
      name === undefined ? `None of the users of ${cluster.name} is you` : `${cluster.name} has no user "${name}"`,
      {
        hint: `Choose one with --user, or run: muster cluster user add ${reference} ${name ?? 'NAME'} --key FILE`,
      },
    )
  }
  if (head === undefined) {
    throw new CliError('not-ready', `${cluster.name} has no running machine to log in to`, {
      hint: `It needs a fixed service, usually with "access: public". See "muster status ${reference}".`,
    })
  }
  const seed = hostKeySeedOf(await openBundle(client.party.identity, current.deployment?.bundle ?? ''))
  const hostKeys = new Map(
    definition.services.map((one) => [one.name, hostKeyOf(hostKeySecret(seed, one.name)).publicKey]),
  )
  const local = (await findLocalKeys(deps)).find((key) => isKeyOf(user, key))
  const identity = local?.identity
  return { cluster: current.active?.signed.name ?? cluster.name, user: user.name, identity, head, hostKeys }
}
