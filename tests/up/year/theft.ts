import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { gunzipSync } from 'node:zlib'
import { GATEWAY_STATE_FOLDER } from '@muster/clouds/cloud/gateway-setup.ts'
import { openSealed } from '@muster/protocol/orders/sealed.ts'
import { Secret } from '@muster/protocol/secret.ts'
import { ALL_SCOPES } from '@muster/protocol/wire/accounts/accounts.ts'
import { API_BASE } from '@muster/protocol/wire/common.ts'
import { expect } from 'vitest'
import { PROJECT_ROOT, startProgram } from '../../program.ts'
import { until } from '../../until.ts'
import { findInstance, runOn } from '../instances.ts'
import type { Laptop } from '../laptop.ts'
import { linkComputer } from './gateway.ts'
import { interruptAtEachStep } from './interrupt.ts'
import { invite, type Lab, listOtherUsers, ssh } from './lab.ts'

const STOLEN = 'muster on stolen'
const ANY_HOST = '-F /dev/null -oBatchMode=yes -oStrictHostKeyChecking=no -oUserKnownHostsFile=/dev/null'
/** The files of a backup that hold a secret. */
const SECRET_FILES = [
  'ssh/host_key',
  'agent/mesh.key',
  'agent/sealing.key',
  'agent/enrollment.json',
  'coordinator/mesh.key',
  'coordinator/tls.pem',
]

function readConfig(computer: Laptop, name: string) {
  return JSON.parse(readFileSync(join(computer.home, '.config/muster', name), 'utf8'))
}

/** Decrypts a computer's backup of a gateway, as its thief would. @returns a function that reads one of its files */
async function openBackup(computer: Laptop, gateway: string): Promise<(name: string) => string> {
  const [client] = Object.values<{ party: { sealing: string } }>(readConfig(computer, 'keys.json').clients)
  const sealed = readFileSync(join(computer.home, `.config/muster/gateways/${gateway}.backup`), 'utf8')
  const { files } = JSON.parse(
    Buffer.from(await openSealed(new Secret(client?.party.sealing ?? ''), sealed)).toString(),
  )
  return (name) =>
    gunzipSync(Buffer.from(files[`${GATEWAY_STATE_FOLDER}/${name}`], 'base64'))
      .toString()
      .trim()
}

/** Starts a VM agent next to the laptop, and pairs it. @returns its root folder */
async function pairMachine(stack: AsyncDisposableStack, { site, ada: laptop }: Lab, server: string): Promise<string> {
  const root = join(site.folder, 'paired')
  mkdirSync(join(root, 'etc'), { recursive: true })
  const options = ['--coordinator', server, '--root', root, '--console', 'stdout', '--console-mode', 'serial']
  const namespace = `--net=/run/netns/${site.control.namespace}`
  const agent = startProgram('nsenter', [namespace, join(PROJECT_ROOT, 'bin/muster-agent'), 'run', ...options])
  stack.defer(async () => void (await agent.stop()))
  const pin = await until('the PIN', () => /\bPIN +([A-Z]{4}-[A-Z]{4})/.exec(agent.stdout())?.[1])
  writeFileSync(join(laptop.home, 'note'), '#cloud-config\nwrite_files: [{ path: /etc/note, content: first }]\n')
  await laptop.run(`muster context save note --name note; muster pair ${pin} --context note --yes`)
  return root
}

/** Sends a request to the coordinator's open port, without any check of its key. @returns the status code */
function requestWith(computer: Laptop, server: string, route: string, token: string): Promise<string> {
  const [method, path] = route.split(' ')
  const headers = { authorization: `Bearer ${token}`, 'content-type': 'application/json' }
  const options = JSON.stringify({ method, headers, ...(method === 'POST' && { body: '{}' }) })
  const script = `console.log((await fetch('${new URL(server).origin}${API_BASE}${path}', ${options})).status)`
  writeFileSync(join(computer.home, 'request.mjs'), script)
  return computer.run('NODE_TLS_REJECT_UNAUTHORIZED=0 node request.mjs')
}

/**
 * A laptop is stolen, and its thief prepares every way back in that he can think of. Once it is removed he has none, even
 * with its backup of the gateway, and everybody else keeps theirs.
 *
 * @param worker - one that stays throughout
 */
export async function stealLaptop(lab: Lab, worker: string): Promise<void> {
  const { ada: laptop, site } = lab
  await using stack = new AsyncDisposableStack()
  await laptop.run('muster up --ports open --yes')
  const [desktop, thief] = [await linkComputer(lab, 'office'), await linkComputer(lab, 'stolen')]
  const { server } = readConfig(laptop, 'credentials.json')
  const paired = await pairMachine(stack, lab, server)
  const { gateway = '' } = await findInstance(lab, 'gateway')
  const { addresses } = readConfig(laptop, `gateways/${gateway}.json`)
  const anyHost = `${ANY_HOST} -p ${addresses.ports?.ssh ?? 22}`
  const asRoot = (key: string) => `ssh ${anyHost} -i ${key} root@${addresses.public}`
  const loginKey = '.config/muster/gateways/ssh-key'

  // It also has a copy of her first laptop's ssh key.
  await thief.run(`for end in '' .pub; do
    cp ${laptop.home}/.ssh/muster_ed25519$end .ssh/shared$end; done
    muster device export --new-key backdoor backdoor.key; muster device export spare.json
    ssh-keygen -q -t ed25519 -N '' -f hidden; muster cluster user add lab mallory --admin --key hidden.pub
    ${asRoot(loginKey)} 'cat >> .ssh/authorized_keys' < hidden.pub; ${asRoot('hidden')} true
    ssh lab 'mkdir -p .ssh; cat >> .ssh/authorized_keys' < .ssh/muster_ed25519.pub
    ssh lab 'ssh ${worker} true && cat .ssh/muster/cluster_key' > cluster_key`)
  const ownToken = readConfig(thief, 'credentials.json').signIns[server].token
  const secondToken = /mst_\S+/.exec(await thief.run('muster token create mine --scope account:read'))?.[0] ?? ''
  const backup = await openBackup(thief, gateway)
  const agentToken = JSON.parse(backup('agent/enrollment.json')).agent.token
  const tryTokens = async () => [
    await requestWith(thief, server, 'GET /session', ownToken),
    await requestWith(thief, server, 'GET /session', secondToken),
    await requestWith(thief, server, 'POST /clouds/self/exchange', agentToken),
  ]
  expect(await tryTokens()).not.toContain('401')
  const readMungeKey = () => runOn(lab, 'head-0', 'sha256sum /etc/munge/munge.key')
  const mungeKey = await readMungeKey()
  const listCredentials = () => site.lxc(['config', 'trust', 'list', '--format', 'csv'])
  const credentials = await listCredentials()
  const connections = ['ssh lab', asRoot(loginKey)].map((login) =>
    thief.start(`exec ${login} 'echo in; exec sleep 900'`),
  )
  await until('the connections', () => connections.every((one) => one.stdout().includes('in')) || undefined)

  await expect(laptop.run(`muster device remove '${STOLEN}' --yes`)).rejects.toThrow(
    /backdoor: key .* since .*emmy: user of lab.* since .*mallory: admin of lab.*--keep all/s,
  )
  const { stdout, interruptions } = await interruptAtEachStep(
    laptop,
    `muster device remove '${STOLEN}' --keep ${listOtherUsers(lab).join()} --yes`,
  )
  expect(interruptions).toBeGreaterThan(3)
  expect(stdout).toMatch(/Removed .*Still open:.*Invite emmy.* again.*your password, cloud credentials/s)

  await invite(lab)
  expect(await readMungeKey()).not.toBe(mungeKey)
  expect(await listCredentials()).not.toBe(credentials)
  expect(await ssh(laptop, 'srun --mem 10 whoami')).toBe('ada')
  expect(await laptop.run('muster cluster user list lab')).toMatch(/emmy +\d+ +user.*mallory +\d+ +removed/s)
  await desktop.run('muster cluster ssh-config lab; ssh lab true; muster up lab --yes')
  await laptop.run('sed -i s/first/second/ note; muster context save note --name note')
  const [machine] = JSON.parse(await laptop.run('muster machine list --json')).machines
  await laptop.run(`muster machine apply ${machine.id} note --yes`)
  expect(readFileSync(join(paired, 'etc/note'), 'utf8')).toBe('second')

  for (const { ended } of connections) expect((await ended).code).not.toBe(0)
  expect(await tryTokens()).toEqual(['401', '401', '401'])
  for (const key of [loginKey, 'hidden', '.ssh/muster_ed25519', '.ssh/shared']) {
    await expect(thief.run(`${asRoot(key)} true`)).rejects.toThrow('Permission denied')
    const bastion = `ssh ${anyHost} -i ${key} muster-ssh@${addresses.public} head-0.lab </dev/null`
    await expect(thief.run(bastion)).rejects.toThrow('Permission denied')
  }
  await expect(thief.run('XDG_CONFIG_HOME=$HOME/new muster device import spare.json')).rejects.toThrow('was revoked')
  for (const name of SECRET_FILES)
    expect(await runOn(lab, 'gateway', `cat ${GATEWAY_STATE_FOLDER}/${name}`)).not.toBe(backup(name))
  await expectNoLoginFromInside(lab, thief, worker)

  // Even with a valid token of hers and a way to the coordinator, its signatures count nowhere.
  const scopes = ALL_SCOPES.map((scope) => `--scope ${scope}`).join(' ')
  const token = /mst_\S+/.exec(await laptop.run(`muster token create phished ${scopes}`))?.[0]
  await thief.run('rm -r .config/muster/gateways; cp -r .config/muster before')
  for (const signer of ['', 'MUSTER_CLIENT_KEY_FILE=backdoor.key']) {
    for (const command of ['cluster pause lab', `machine apply ${machine.id} note --yes`]) {
      const restored = `cp before/keys.json .config/muster; MUSTER_TOKEN=${token} ${signer} muster ${command}`
      await expect(thief.run(restored)).rejects.toThrow(/not linked|removed/)
    }
  }

  await expect(laptop.run(`muster cluster user add lab ada --key ${thief.home}/.ssh/shared.pub --yes`)).rejects.toThrow(
    'was revoked',
  )
  await laptop.run(`muster machine delete ${machine.id} --yes; muster context delete note --yes`)
}

/** Tries the thief's ssh keys on the head and on a worker directly, as somebody in the cloud's network could. */
async function expectNoLoginFromInside(lab: Lab, thief: Laptop, worker: string): Promise<void> {
  for (const [index, file] of ['.ssh/muster_ed25519', '.ssh/shared', 'hidden', 'cluster_key'].entries()) {
    const key = readFileSync(join(thief.home, file), 'utf8')
    // sshd drops the connections of an address that has failed a few times.
    const head = `127.0.0.1 -b 127.0.0.${index + 2}`
    const script = `umask 077; echo '${key.trim()}' > /run/stolen
      for login in "ada@${head}" "mallory@${head}" "ada@${worker}"; do
        ssh ${ANY_HOST} -i /run/stolen $login true 2>&1 || true
      done; rm /run/stolen`
    expect((await runOn(lab, 'head-0', script)).match(/Permission denied/g), file).toHaveLength(3)
  }
}
