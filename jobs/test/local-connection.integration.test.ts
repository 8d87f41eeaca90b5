import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { type AddressInfo, connect, createServer } from 'node:net'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { expect, test } from 'vitest'
import { connectToCluster } from '../src/cluster/select-cluster.ts'
import { upload } from '../src/cluster/transfer.ts'
import { createLaptop } from './laptop.ts'

const VARIABLES = { PATH: '/usr/bin:/bin', HOME: '/usr' }

test("localhost runs scripts in the home, with the site's batch settings but without the user's secrets", async () => {
  const { deps } = createLaptop({ ...VARIABLES, SLURM_CONF: '/site/slurm.conf', HF_TOKEN: 'secret' })
  await using connection = await connectToCluster(deps, 'localhost')
  const lines: string[] = []
  await connection.execute('echo "$PWD,$SLURM_CONF,$HF_TOKEN"', { onLine: (line) => lines.push(line) })
  expect(lines).toEqual(['/usr,/site/slurm.conf,'])
  await expect(
    connection.execute('sh', { input: 'echo Unable to contact slurm controller >&2; false' }),
  ).rejects.toThrow(/^Slurm does not respond on localhost$/)
})

test('a cluster with a login script is the default, and gets uploads in its own home', {
  tags: ['rsync', 'python3'],
}, async () => {
  const laptop = createLaptop(VARIABLES)
  const { deps, root } = laptop
  laptop.write({
    '.config/muster/logins/demo': `HOME="${root}/its home"`,
    'its home/.profile': '',
    'local/a b': 'x'.repeat(1e6),
  })
  await using connection = await connectToCluster(deps, undefined)
  const folder = join(root, 'local')
  await upload(deps, connection, {
    id: 'project',
    folder,
    files: await laptop.upload(),
    store: 'muster-runs',
    target: 'copy',
  })
  expect(laptop.read('its home/muster-runs/copy/upload/a b')).toHaveLength(1e6)
})

test('a notebook on this computer is reached without ssh', async () => {
  const { deps, root } = createLaptop()
  await using server = createServer((socket) => socket.end('notebook')).listen(0, '127.0.0.1')
  await once(server, 'listening')
  await using connection = await connectToCluster(deps, 'localhost')
  const ports = { local: join(root, 's'), node: 'laptop.example.org', remote: (server.address() as AddressInfo).port }
  const stop = new AbortController()
  const forwarding = connection.forward(ports, stop.signal)
  await expect.poll(() => existsSync(ports.local)).toBe(true)
  expect(await text(connect(ports.local))).toBe('notebook')
  stop.abort()
  await expect(forwarding).rejects.toThrow('aborted')
})
