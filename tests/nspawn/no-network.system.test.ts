import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { testImage } from '../image/test-image.ts'
import { nspawnMaker } from '../machines/nspawn-machine.ts'
import { createSite, type Site } from '../machines/site.ts'
import { startProgram } from '../program.ts'

/** The first run on a host builds a Debian tree and the agent's executable. */
const IMAGE_LIMIT_MS = 900_000
const CASE_LIMIT_MS = 600_000

/** Configures the network in a namespace. */
async function ip(namespace: string, ...args: readonly string[]): Promise<void> {
  const { code, stderr } = await startProgram('ip', ['-netns', namespace, ...args]).ended
  if (code !== 0) throw new Error(`ip ${args.join(' ')}: ${stderr}`)
}

describe('a machine that boots before its network is up', { tags: ['nspawn-machines', 'lab'] }, () => {
  let site: Site
  let namespace = ''
  let gateway = ''

  beforeAll(async () => {
    await testImage('baked')
    site = await createSite({
      ...nspawnMaker,
      make(location, parts) {
        namespace = location.namespace
        gateway = location.gateway
        return nspawnMaker.make(location, parts)
      },
    })
  }, IMAGE_LIMIT_MS)

  afterAll(() => site?.remove())

  test('shows what is missing while cloud-init waits, and shows its PIN once the network is up', {
    timeout: CASE_LIMIT_MS,
  }, async () => {
    const files = { '/etc/muster/agent.conf': `coordinator = ${site.coordinator.url}\n` }
    // With a data source, cloud-init stays enabled. It waits for the network, and almost everything else waits for it.
    const machine = await site.machine({ name: 'late', variant: 'baked', seed: { instanceId: 'i-late' }, files })
    await ip(namespace, 'address', 'flush', 'dev', 'eth0')
    await machine.start()
    const console = machine.console()
    await console.expect(
      /is starting and has no network address yet\.[\s\S]*eth0 +[0-9a-f:]{17} +is waiting for an address/,
    )
    expect(console.text()).not.toMatch(/login: |PIN {2}/)
    await ip(namespace, 'address', 'add', `${machine.address}/24`, 'dev', 'eth0')
    await ip(namespace, 'route', 'add', 'default', 'via', gateway)
    // On a fast machine, the agent starts before the early boot messages can show the address.
    await console.pin()
  })
})
