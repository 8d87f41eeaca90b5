import { X509Certificate } from 'node:crypto'
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:https'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { GATEWAY_PORTS } from '@muster/clouds/cloud/infrastructure.ts'
import { saveGatewayRecord } from '@muster/gateway/access/gateway-records.ts'
import { ensureLoginKey } from '@muster/gateway/access/gateway-ssh.ts'
import { pinnedUrl } from '@muster/protocol/api/pinned-url.ts'
import { certificatePin, createSelfSignedCertificate } from '@muster/runtime/http/certificate.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { readEnvironment } from '@muster/runtime/workstation/environment.ts'
import { generateSshKey } from '@muster/runtime/workstation/ssh-keygen.ts'
import { expect, onTestFinished, test } from 'vitest'
import { PROJECT_ROOT, startProgram } from '../program.ts'
import { freePort } from '../running/free-port.ts'
import { PRIVATE_SSHD } from './private-sshd.ts'

/** Nothing listens here, so only ssh leads to the gateway. */
const ADDRESS = '127.0.0.99'

test("a gateway's coordinator is reached the way that ssh goes", { tags: ['namespaces', 'sshd', 'slow'] }, async () => {
  const home = mkdtempSync(join(tmpdir(), 'muster-jump-'))
  const { cert, key } = createSelfSignedCertificate('gateway')
  const coordinator = createServer({ cert, key: key.reveal() }, (_, response) =>
    response.setHeader('content-type', 'application/json').end('{"items":[]}'),
  )
  onTestFinished(() => {
    coordinator.close()
    rmSync(home, { recursive: true })
  })
  // Another test could get an ephemeral port as soon as it is closed below.
  const port = await freePort()
  await once(coordinator.listen(port, '127.0.0.1'), 'listening')
  const server = pinnedUrl(`https://${ADDRESS}:${port}`, certificatePin(new X509Certificate(cert).raw))
  const env = { XDG_CONFIG_HOME: home, MUSTER_SERVER: server, MUSTER_TOKEN: 'token' }
  const computer = {
    environment: readEnvironment(env, { home, hostname: 'laptop' }),
    clock: systemClock,
    signal: new AbortController().signal,
  }
  const hostKey = await generateSshKey(computer)
  const files = {
    host_key: hostKey.privateKey,
    authorized: await ensureLoginKey(computer),
    sshd_config: `HostKey ${home}/host_key\nAuthorizedKeysFile ${home}/authorized\nStrictModes no\n`,
    config: `Match host ${ADDRESS}\n  ProxyCommand ${PRIVATE_SSHD} -i -f ${home}/sshd_config\n`,
    // ssh ignores HOME.
    ssh: `#!/bin/sh\nexec /usr/bin/ssh -F ${home}/config "$@"\n`,
  }
  for (const [name, text] of Object.entries(files)) writeFileSync(join(home, name), text, { mode: 0o700 })

  async function listContexts(hostKeys: string[]) {
    const addresses = { public: ADDRESS, private: ADDRESS, ports: { ...GATEWAY_PORTS, ssh: port, coordinator: port } }
    await saveGatewayRecord(computer, {
      id: 'gw0123456789',
      cloudName: 'site',
      phase: 'ready',
      hasCoordinator: true,
      hostKeys,
      addresses,
    })
    return await startProgram(
      'sh',
      ['-c', 'PATH=$0:$PATH exec "$1" context list', home, join(PROJECT_ROOT, 'bin/muster')],
      { env },
    ).ended
  }

  expect(await listContexts([hostKey.publicKey])).toMatchObject({ code: 0, stderr: '' })
  expect(await listContexts([])).toMatchObject({ code: 69, stderr: expect.stringContaining('host key') })
  coordinator.close()
  expect((await listContexts([hostKey.publicKey])).stderr).toContain('"muster up" restarts it')

  const jump = `Host jump\n  ProxyCommand ${PRIVATE_SSHD} -i -f ${home}/sshd_config\n  BatchMode yes\n  UserKnownHostsFile /dev/null\n`
  const through = async (...settings: string[]) => {
    writeFileSync(join(home, 'config'), `Host ${ADDRESS}\n  ProxyJump jump\n${jump}${settings.join('\n')}\n`)
    return (await listContexts([hostKey.publicKey])).stderr
  }
  expect(await through()).toMatch(/jump host.*Host key verification failed/)
  expect(await through('StrictHostKeyChecking no')).toMatch(/jump host.*Permission denied/)
  expect(await through('StrictHostKeyChecking no', `IdentityFile ${home}/muster/gateways/ssh-key`)).toMatch(
    /Cannot reach the gateway.*refused/,
  )
})
