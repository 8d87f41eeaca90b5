import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { findFreePort } from '@muster/runtime/http/free-port.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'

/** Timeout for startup with an empty database, and for shutdown. It allows for a busy machine. */
const TIMEOUT_MS = 60_000
const POLL_INTERVAL_MS = 100
/** Paths of the scripts and styles that a page uses. */
const NAMED_FILE = /(?:src|href)="(\/[^"]+)"/g

/**
 * Smoke-tests the coordinator executable in a temporary folder. It must create its database, serve the front page with
 * all its assets, exit on SIGTERM and leave no files behind.
 *
 * @returns the problems found
 */
export async function checkCoordinator(file: string): Promise<readonly string[]> {
  const folder = mkdtempSync(join(tmpdir(), 'muster-check-'))
  const url = `http://127.0.0.1:${await findFreePort()}`
  const listen = ['--listen', new URL(url).host, '--public-url', url, '--mesh-listen', '/ip4/127.0.0.1/tcp/0']
  const child = spawn(file, ['serve', ...listen, '--data', join(folder, 'data')], {
    // The coordinator unpacks its web assets into TMPDIR.
    env: { PATH: '/usr/bin:/bin', TMPDIR: folder },
    stdio: ['ignore', 'ignore', 'pipe'],
  })
  let stderr = ''
  child.stderr.setEncoding('utf8').on('data', (text: string) => {
    stderr = (stderr + text).slice(-2000)
  })
  const ended = once(child, 'close')
  try {
    const problems = (await isAlive(url)) ? await checkPages(url) : [`not responding: ${stderr}`]
    child.kill('SIGTERM')
    const code = await codeWithin(ended, TIMEOUT_MS)
    const left = readdirSync(folder).filter((name) => name !== 'data')
    return [
      ...problems,
      ...(code === 0 ? [] : [`exit status after SIGTERM was ${code ?? 'unknown (timed out)'}: ${stderr}`]),
      ...(left.length === 0 ? [] : [`left ${left.join(', ')} behind`]),
    ]
  } finally {
    child.kill('SIGKILL')
    await ended
    rmSync(folder, { recursive: true, force: true })
  }
}

/** Returns a process's exit code, or undefined if it does not exit within `ms`. */
async function codeWithin(ended: Promise<readonly unknown[]>, ms: number): Promise<unknown> {
  const enough = new AbortController()
  const late = systemClock.sleep(ms, enough.signal).then(
    () => [],
    () => [],
  )
  const [code] = await Promise.race([ended, late])
  enough.abort()
  return code
}

async function isAlive(url: string): Promise<boolean> {
  const deadline = systemClock.monotonic() + TIMEOUT_MS
  while (systemClock.monotonic() < deadline) {
    const response = await fetch(`${url}/livez`).catch(() => undefined)
    await response?.body?.cancel()
    if (response?.ok === true) return true
    await systemClock.sleep(POLL_INTERVAL_MS)
  }
  return false
}

async function checkPages(url: string): Promise<readonly string[]> {
  const page = await fetch(url)
  const names = [...(await page.text()).matchAll(NAMED_FILE)].map((match) => match[1] ?? '')
  if (!page.ok || names.length === 0)
    return [`the front page returned ${page.status} and references ${names.length} files`]
  const problems: string[] = []
  for (const name of names) {
    const asset = await fetch(url + name)
    const { byteLength } = await asset.arrayBuffer()
    // Unknown paths return the front page, because the web UI uses client-side routing.
    const isPage = asset.headers.get('content-type')?.startsWith('text/html') === true
    if (!asset.ok || isPage || byteLength === 0) problems.push(`${name} returned ${asset.status}, ${byteLength} bytes`)
  }
  return problems
}
