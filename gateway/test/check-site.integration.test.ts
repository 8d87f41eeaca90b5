import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Site } from '@muster/clouds/cloud/infrastructure.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { describe, expect, onTestFinished, test } from 'vitest'
import type { GatewayDeps } from '../src/deps.ts'
import type { GatewayJob } from '../src/gateway-job.ts'
import { checkSite } from '../src/remote/check-site.ts'
import { startRun } from '../src/remote/gateway-run.ts'

const CLOSED = 'http://127.0.0.1:1'

/** This computer plays a gateway. It resolves names if its lease, which a reboot takes from the subnet, says `good`. */
async function createGateway(lease: string) {
  const folder = mkdtempSync(join(tmpdir(), 'muster-site-'))
  const server = createServer((_, response) => response.end('index'))
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  onTestFinished(() => {
    server.close()
    rmSync(folder, { recursive: true })
  })
  const open = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  const write = (name: string, text: string) => writeFileSync(join(folder, name), `${text}\n`, { mode: 0o755 })
  write(
    'ssh',
    `#!/bin/sh\ncd ${folder}; for last; do :; done; case $last in *boot_id) cat boots ;; *) sh -c "$last" ;; esac`,
  )
  write('systemctl', '[ $1 != reboot ] || { cp subnet lease; echo >>boots; }')
  write('getent', '! grep -q silent lease || exec sleep 120; grep -q good lease')
  write('boots', '')
  write('lease', lease)
  write('apt.conf', `Dir::Etc "${folder}";`)
  const childEnv = { PATH: `${folder}:/usr/bin:/bin`, APT_CONFIG: join(folder, 'apt.conf') }
  /** @returns the warnings, or the error with its hint */
  return async ({ api = open, mirror = open, nextDns = 'blocked', timeoutFactor = 1 }) => {
    // As in Debian's cloud images.
    write('mirrors', mirror)
    write('sources.list', `deb mirror+file://${folder}/mirrors stable main`)
    const messages: string[] = []
    const emit: GatewayDeps['emit'] = (event) => void (event.type === 'warning' && messages.push(event.message))
    const environment = { configFolder: folder, stateFolder: folder, childEnv }
    const deps = { environment, clock: { ...systemClock, timeoutFactor }, signal: new AbortController().signal, emit }
    const switchDns = async () => {
      write('subnet', nextDns)
      return nextDns
    }
    const addresses = { public: '192.0.2.1', private: '192.0.2.1' }
    const record = {
      id: 'gw0123456789',
      cloudName: 'site',
      phase: 'ready' as const,
      hasCoordinator: true,
      hostKeys: ['key'],
      addresses,
    }
    const run = startRun(
      deps as unknown as GatewayDeps,
      { infrastructure: { switchDns } } as unknown as GatewayJob,
      record,
    )
    await checkSite(run, { apiUrls: [api] } as unknown as Site, 5000 / timeoutFactor).catch(({ message, hint }) =>
      messages.push(message, hint),
    )
    return messages.join(' ')
  }
}

describe('a new gateway', { tags: ['apt'] }, () => {
  test('names the part of its network that fails', async () => {
    const check = await createGateway('good')
    expect(await check({})).toBe('')
    expect(await check({ api: CLOSED })).toContain("cannot connect to its cloud's API at 127.0.0.1:1")
    expect(await check({ mirror: CLOSED })).toMatch(/cannot reach its package mirror: .*127.0.0.1:1/)
  })

  test('without DNS names the setting, and reboots into servers that work', async () => {
    const check = await createGateway('blocked')
    expect(await check({})).toMatch(/cannot resolve.*DNS servers: .*--set dns_servers=/)
    expect(await check({ nextDns: 'good' })).toBe('')
  })

  test('does not wait for its resolver to give up on servers that never respond', async () => {
    const check = await createGateway('silent')
    expect(await check({ timeoutFactor: 1 / 15 })).toContain('cannot resolve')
  })
})
