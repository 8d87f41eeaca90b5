import { once } from 'node:events'
import { createServer } from 'node:http'
import { join } from 'node:path'
import { findFreePort } from '@muster/runtime/http/free-port.ts'
import { expect, onTestFinished, test } from 'vitest'
import { listenForBrowser } from '../src/cluster/notebook-tunnel.ts'
import { createLaptop } from './laptop.ts'

test('the cookies of localhost never reach a notebook', async () => {
  const path = join(createLaptop().root, 's')
  const done = new AbortController()
  onTestFinished(() => done.abort())
  const cookies: unknown[] = []
  const notebook = createServer((request, response) => {
    cookies.push(request.headers.cookie)
    response.end()
  })
  await once(notebook.listen({ path, signal: done.signal }), 'listening')
  const port = await findFreePort()
  await listenForBrowser(port, path, done.signal)
  expect((await fetch(`http://localhost:${port}`, { headers: { cookie: 'session' } })).status).toBe(403)
  expect((await fetch(`http://127.0.0.1:${port}`, { headers: { cookie: 'jupyter' } })).status).toBe(200)
  expect(cookies).toEqual(['jupyter'])
})
