import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { createMachineFetch } from '../../src/machine/machine-fetch.ts'
import { makeTree } from '../apply/tree-fixture.ts'

const GET = { method: 'GET', headers: {} }

test('the proxy of /etc/environment is used, and is not the only route', async () => {
  const statuses = [403, 204]
  await using proxy = createServer((_, response) => response.writeHead(statuses.shift() ?? 500).end())
  await once(proxy.listen(0, '127.0.0.1'), 'listening')
  const root = makeTree({
    environment: `export HTTP_PROXY="http://127.0.0.1:${(proxy.address() as AddressInfo).port}"\n`,
  })
  const fetch = createMachineFetch(join(root, 'environment'))
  // No resolver is asked for an invalid name, so a direct request fails at once.
  const request = () => fetch(`http://${'x'.repeat(64)}.invalid/`, GET)
  expect((await request()).status).toBe(403)
  await expect(request()).rejects.toThrow()
  expect((await request()).status).toBe(204)
})
