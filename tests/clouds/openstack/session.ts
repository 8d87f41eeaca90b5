import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { PROJECT_ROOT } from '../../program.ts'
import { PEOPLE, PROJECT } from './accounts.ts'
import { prepareBooting } from './boot/backend.ts'
import { SERVICE_URLS } from './configuration.ts'
import { ROOT } from './namespace.ts'
import { fakeBackend, startServices } from './services.ts'

/** `session.ts fake|boot --test|--open [FILTER…]`: starts OpenStack, then the tests. Launched by `startBeside`. */
const [kind, mode, ...filters] = process.argv.slice(2)
const started = performance.now()

async function main(): Promise<number> {
  report('starting OpenStack …')
  const services = await startServices(kind === 'boot' ? await prepareBooting(ROOT) : fakeBackend(ROOT), report)
  if (mode === '--open') {
    report(`keystone is at ${SERVICE_URLS.identity}, in a separate network namespace. Enter it with:`)
    report(`  nsenter --target $(pgrep --full '${import.meta.filename} ${kind} --open' | tail -1) --mount --net --pid`)
    for (const [name, { password, role }] of Object.entries(PEOPLE)) {
      report(`  OS_USERNAME=${name} OS_PASSWORD=${password} OS_PROJECT_NAME=${PROJECT}  (role: ${role ?? 'none'})`)
    }
    await once(process, 'SIGTERM')
    return 0
  }
  const root = join(import.meta.dirname, kind === 'boot' ? 'boot' : '.')
  const config = join(import.meta.dirname, 'vitest.config.ts')
  const vitest = [join(PROJECT_ROOT, 'node_modules/vitest/vitest.mjs'), 'run', '--root', root, '--config', config]
  const child = spawn(process.execPath, [...vitest, ...filters], { stdio: 'inherit' })
  const [code] = await once(child, 'exit')
  if (code !== 0) for (const line of services.errors(10)) report(line)
  report(code === 0 ? 'all passed' : 'FAILED')
  return code === 0 ? 0 : 1
}

function report(line: string): void {
  process.stdout.write(`${((performance.now() - started) / 1000).toFixed(0).padStart(5)} s  ${line}\n`)
}

// The services do not exit on their own, but they all end with this process.
process.exit(
  await main().catch((error: unknown) => {
    report(`FAILED: ${error instanceof Error ? error.message : error}`)
    return 1
  }),
)
