import { spawnSync } from 'node:child_process'
import { appendFileSync, existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { SUCCESSIONS_USER } from '@muster/clouds/cloud/gateway-setup.ts'
import { signerOfHostKey } from '@muster/contexts/cluster/host-key.ts'
import { createGatewayClient } from '@muster/gateway/access/gateway-commands.ts'
import { createGatewayLogins, ensureLoginKey, runOnGateway } from '@muster/gateway/access/gateway-ssh.ts'
import { withSuccession } from '@muster/protocol/orders/succession.ts'
import { Secret } from '@muster/protocol/secret.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { readEnvironment } from '@muster/runtime/workstation/environment.ts'
import { generateSshKey } from '@muster/runtime/workstation/ssh-keygen.ts'
import { describe, expect, onTestFinished, test } from 'vitest'
import { startProgram } from '../program.ts'
import { PRIVATE_SSHD } from './private-sshd.ts'

/** A laptop with a space in its home, and a gateway behind a proxy that logs a line for each login. */
async function createSite(variables: NodeJS.ProcessEnv = {}) {
  const home = mkdtempSync(join(tmpdir(), 'muster login-'))
  const finished = new AbortController()
  onTestFinished(() => {
    finished.abort()
    rmSync(home, { recursive: true })
  })
  const env = { HOME: home, PATH: `${home}:/usr/bin:/bin`, SSH_AUTH_SOCK: join(home, 'agent'), ...variables }
  const environment = readEnvironment(env, { home, hostname: 'laptop' })
  const computer = { environment, clock: systemClock, signal: finished.signal }
  const hostKey = await generateSshKey(computer)
  const files = {
    host_key: hostKey.privateKey,
    authorized: await ensureLoginKey(computer),
    sshd_config: `HostKey "${home}/host_key"\nAuthorizedKeysFile "${home}/authorized"\nStrictModes no\n`,
    config: 'ProxyCommand proxy\nAddKeysToAgent yes\n',
    proxy: `#!/bin/sh\ncd\necho login $KRB5CCNAME $https_proxy $OS_PASSWORD >>logins\nexec ${PRIVATE_SSHD} -if sshd_config\n`,
    ssh: '#!/bin/sh\nexec /usr/bin/ssh -F "$HOME/config" "$@"\n',
  }
  for (const [name, text] of Object.entries(files)) writeFileSync(join(home, name), text, { mode: 0o700 })
  const addresses = { public: '192.0.2.1', private: '192.0.2.1' }
  const gateway = { id: 'gw0123456789', hostKeys: [hostKey.publicKey], addresses }
  return { env, computer, gateway, logins: () => readFileSync(join(home, 'logins'), 'utf8').trim().split('\n') }
}

describe('the login to a gateway', { tags: ['namespaces', 'sshd'] }, () => {
  test('is shared by commands, and opened again once it has broken', async () => {
    const { computer, gateway, logins } = await createSite()
    using open = createGatewayLogins(computer)
    const shared = { ...computer, logins: open }
    for (const output of ['one', 'two'])
      expect(await runOnGateway(shared, gateway, 'cat; exit 3', output)).toMatchObject({ exitCode: 3, output })
    expect(logins()).toHaveLength(1)
    await expect(runOnGateway(shared, gateway, 'kill -9 $PPID')).rejects.toMatchObject({ code: 'gateway-unreachable' })
    expect(await runOnGateway(shared, gateway, 'true')).toMatchObject({ exitCode: 0 })
  })

  test('carries many requests to one process, despite a noisy profile, and reports why that has ended', async () => {
    const { env, computer, gateway, logins } = await createSite()
    const program = join(env.HOME, 'program')
    const script = `#!/bin/sh
      echo Welcome
      while read -r method request && [ $method = connect ]; do printf '{"peer":"%s",' $$; echo '"sealing":""}'; done
      echo '{"error":{"code":"install-failed","message":"The disk is gone"}}' >&2; exit 1`
    writeFileSync(program, script, { mode: 0o700 })
    using client = createGatewayClient(computer, () => gateway, program)
    const connect = () => client.call('connect', { coordinatorUrl: 'https://muster.example.org' })
    expect(await connect()).toEqual(await connect())
    await expect(client.call('backup', {})).rejects.toThrow('The disk is gone')
    expect(logins()).toHaveLength(1)
  })

  test('follows a host key that the trusted one has signed, and no other, and never goes back', async () => {
    const { env, computer, gateway } = await createSite()
    const read = (name: string) => readFileSync(join(env.HOME, name), 'utf8')
    const signerOf = (privateKey: string) => signerOfHostKey(new Secret(privateKey))
    const logInTo = async (hostKey: string, signedBy: string) => {
      writeFileSync(join(env.HOME, 'host_key'), hostKey)
      writeFileSync(join(env.HOME, 'banner'), withSuccession('', signerOf(signedBy), signerOf(hostKey).publicKey))
      using logins = createGatewayLogins(computer)
      return await runOnGateway({ ...computer, logins }, gateway, 'true')
    }
    appendFileSync(join(env.HOME, 'sshd_config'), `Match User ${SUCCESSIONS_USER}\nBanner "${env.HOME}/banner"\n`)
    const first = read('host_key')
    const [second, thief] = [(await generateSshKey(computer)).privateKey, (await generateSshKey(computer)).privateKey]
    const intercepted = { code: 'gateway-intercepted' }
    await expect(logInTo(thief, thief)).rejects.toMatchObject(intercepted)
    expect(await logInTo(second, first)).toMatchObject({ exitCode: 0 })
    for (const key of [first, thief]) await expect(logInTo(key, first)).rejects.toMatchObject(intercepted)
  })

  test("leaves root's key out of the user's agent", async () => {
    const { env, computer, gateway } = await createSite()
    const agent = startProgram('ssh-agent', ['-D', '-a', env.SSH_AUTH_SOCK])
    onTestFinished(async () => void (await agent.stop()))
    await expect.poll(() => existsSync(env.SSH_AUTH_SOCK)).toBe(true)
    await runOnGateway(computer, gateway, 'true')
    expect(spawnSync('ssh-add', ['-l'], { env, encoding: 'utf8' }).stdout).toContain('no identities')
  })

  test("gives a proxy the user's Kerberos ticket and proxy setting, but no cloud password", async () => {
    const { computer, gateway, logins } = await createSite({
      KRB5CCNAME: 'ticket',
      https_proxy: 'squid',
      OS_PASSWORD: 'hush',
    })
    await runOnGateway(computer, gateway, 'true')
    expect(logins()).toEqual(['login ticket squid'])
  })
})
