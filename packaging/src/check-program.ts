import { spawnSync } from 'node:child_process'
import { mkdtempSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { BuiltProgram } from './build-program.ts'
import { checkCoordinator } from './check-coordinator.ts'
import { OLDEST_GLIBC, type ShippedProgram } from './shipped-program.ts'
import { compareVersions, neededGlibc, neededLibraries } from './symbol-versions.ts'

/** Built-in contexts, which every program must accept without errors. */
const LIBRARY = join(import.meta.dirname, '../../contexts/library')
/** The parts of glibc and of the C++ runtime. Every stock image has them. */
const STOCK_LIBRARY = /^(ld-linux-.*|lib(c|dl|m|pthread|gcc_s|stdc\+\+))\.so\.\d+$/

/**
 * Smoke-tests a built program: its version output, code cache, main function, libraries and size.
 *
 * @returns the problems found
 */
export async function checkProgram({ program, file, version }: BuiltProgram): Promise<readonly string[]> {
  const problems: string[] = []
  const { status, stdout, stderr } = spawnSync(file, ['--version'], { encoding: 'utf8' })
  if (status !== 0 || stdout !== `${version}\n`) problems.push(`--version exited with ${status}: ${stdout}${stderr}`)
  if (stderr !== '') problems.push(`unexpected output on stderr: ${stderr.trim()}`)
  const { size } = statSync(file)
  if (size > program.maxBytes) problems.push(`size is ${size} bytes, over the limit of ${program.maxBytes}`)
  problems.push(...checkLibraries(file), ...checkGlibc(file), ...(await checkWork(program.name, file)))
  return problems.map((problem) => `${program.name}: ${problem}`)
}

function checkLibraries(file: string): readonly string[] {
  const others = neededLibraries(file).filter((name) => !STOCK_LIBRARY.test(name))
  return others.map((name) => `${file} needs ${name}, which a stock image may lack`)
}

function checkGlibc(file: string): readonly string[] {
  const needed = neededGlibc(file)
  if (needed === undefined || compareVersions(needed, OLDEST_GLIBC) <= 0) return []
  return [`${file} requires glibc ${needed}, but the supported minimum is ${OLDEST_GLIBC}`]
}

/** Exercises the program's main function. */
async function checkWork(name: ShippedProgram['name'], file: string): Promise<readonly string[]> {
  const contexts = readdirSync(LIBRARY).map((context) => join(LIBRARY, context))
  switch (name) {
    case 'muster':
      return checkCommand(file, ['context', 'validate', ...contexts])
    case 'muster-agent':
      return contexts.flatMap((context) => checkCommand(file, ['plan', context]))
    case 'muster-cloud-agent':
      return checkDrivers(file)
    case 'muster-coordinator':
      return checkCoordinator(file)
  }
}

/** Drivers are loaded lazily, so open each one. Without credentials, it only gets as far as the credential check. */
function checkDrivers(file: string): readonly string[] {
  const folder = mkdtempSync(join(tmpdir(), 'muster-cloud-agent-'))
  try {
    return Object.entries(DRIVER_SETTINGS).flatMap(([driver, settings]) => {
      const config = join(folder, `${driver}.conf`)
      writeFileSync(config, `driver = ${driver}\nstate = ${folder}\n[${driver}]\n${settings}`)
      const { stdout, stderr } = spawnSync(file, ['doctor', '--json', '--config', config], { encoding: 'utf8' })
      const isLoaded =
        /"name": "credentials",\s+"isOk": (true|false,\s+"message": "Cannot read the credentials in)/.test(stdout)
      return isLoaded ? [] : [`the ${driver} driver failed to load: ${stdout}${stderr}`]
    })
  } finally {
    rmSync(folder, { recursive: true, force: true })
  }
}

/** Minimal settings of each driver. */
export const DRIVER_SETTINGS = {
  process: '',
  own: '',
  openstack: 'credentials = /nonexistent\n',
  ec2: 'region = eu-west-1\nflavors = t3.small\ncredentials = /nonexistent\n',
  opennebula: 'endpoint = http://127.0.0.1:1\ncredentials = /nonexistent\n',
  incus: 'endpoint = https://127.0.0.1:1\ncredentials = /nonexistent\n',
  cloudstack: 'endpoint = http://127.0.0.1:1\ncredentials = /nonexistent\n',
}

function checkCommand(file: string, args: readonly string[]): readonly string[] {
  const { status, stdout, stderr } = spawnSync(file, args, { encoding: 'utf8' })
  return status === 0 ? [] : [`${args.slice(0, 3).join(' ')} exited with ${status}: ${stdout}${stderr}`]
}
