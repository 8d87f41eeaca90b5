import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { PROJECT_ROOT } from '../program.ts'
import type { KillWorld } from './kill-world.ts'
import { queryMachine } from './snapshot.ts'

/**
 * Saves program output, agent state and machine state after a failed run, before cleanup.
 *
 * @returns the folder, relative to the checkout root
 */
export async function keepEvidence({ api, coordinator, clouds }: KillWorld, run: string): Promise<string> {
  const folder = join('bench-results', 'kills', run)
  const write = (name: string, text: string) => writeFileSync(join(PROJECT_ROOT, folder, name), text)
  const writeJson = (name: string, value: unknown) => write(`${name}.json`, JSON.stringify(value, undefined, 2))
  rmSync(join(PROJECT_ROOT, folder), { recursive: true, force: true })
  mkdirSync(join(PROJECT_ROOT, folder), { recursive: true })
  write('coordinator.log', coordinator.program().stdout() + coordinator.program().stderr())
  writeJson('clouds', await api.clouds.list({}).catch(String))
  for (const { id, name } of (await api.clusters.list({}).catch(() => ({ items: [] }))).items) {
    writeJson(name, await api.clusters.deployment(id).catch(String))
  }
  for (const { name, machines, output } of clouds) {
    write(`${name}.log`, output())
    for (const machine of readdirSync(machines)) {
      write(`${name}-${machine}.log`, readConsole(join(machines, machine, 'agent.log')))
      for (const command of ['members', 'trace'] as const) {
        writeJson(`${name}-${machine}-${command}`, await queryMachine(machines, machine, { command, follow: 'no' }))
      }
    }
  }
  return folder
}

function readConsole(path: string): string {
  try {
    return readFileSync(path, 'utf8')
  } catch {
    return 'it has never begun, or is being removed'
  }
}
