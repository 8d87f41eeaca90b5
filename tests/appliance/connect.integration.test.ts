import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { runMuster } from '../program.ts'
import { startCoordinator } from '../running/coordinator.ts'

test('the console saves only an address at which a coordinator responds, and never replaces it', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'muster-connect-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const { url, stop } = await startCoordinator({ hasMesh: false })
  onTestFinished(stop)
  const config = join(folder, 'agent.conf')
  writeFileSync(config, `state = ${folder}\n`)
  const connect = (...lines: string[]) =>
    runMuster('muster-agent', ['connect', '--config', config], { stdin: lines.join('\n') })

  const invalid = ['two words', 'ftp://example.org', 'ann:secret@example.org', 'example.org/pin/short', 'x'.repeat(600)]
  const { code, stdout } = await connect(...invalid, new URL(url).host, `${url}/elsewhere`, `${url}/pair/`)
  expect(code).toBe(0)
  expect(stdout).toContain('does not use HTTPS')
  expect(stdout.match(/not a valid address/g)).toHaveLength(invalid.length)
  expect(await connect(url)).toMatchObject({ code: 78, stdout: '', stderr: expect.stringContaining('already has') })
  expect(readFileSync(config, 'utf8')).toBe(`state = ${folder}\ncoordinator = ${url}\n`)
})
