import { existsSync } from 'node:fs'
import { mkdir, readFile } from 'node:fs/promises'
import { homedir } from 'node:os'
import { dirname, join, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { decodeText } from '@muster/protocol/encoding/text.ts'
import { CodedError } from '@muster/protocol/errors/coded-error.ts'
import { messageOf } from '@muster/protocol/errors/message-of.ts'
import { decodeReleaseKeys } from '@muster/protocol/release/release-keys.ts'
import { DEFAULT_CHANNEL, isChannelName } from '@muster/protocol/wire/releases/release-manifest.ts'
import { EXIT } from '@muster/runtime/lifecycle/exit.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import type { Architecture } from '../architecture.ts'
import { BuildError } from '../build-error.ts'
import { readCheckout } from '../checkout.ts'
import { buildRelease, buildReleaseImage } from './build-release.ts'
import { readProgramFile } from './program-file.ts'
import { publish } from './publish.ts'
import { PublishError } from './publish-error.ts'
import { makeSigningKey, readSigningKey } from './signing-key.ts'
import { verifyDist } from './verify.ts'

const HELP = `npm run build:release -- [--key FILE] [--arch x64|arm64] [--fast] [--no-appliance] [--out FOLDER]

  Build the tarballs, packages, container images, SBOMs and checksums of both architectures into dist/artifacts.
  --key signs the programs that the coordinator hands out (default: ~/.config/muster/release.key, created if missing).
  --fast skips most compression. --no-appliance omits the VM image, whose build requires root on x64.

npm run build:image -- [--key FILE] [--out FOLDER]

  Build only the appliance, as qcow2 and OVA, into dist/appliance. Takes about five minutes.

npm run release -- COMMAND

  keygen --out FILE
      Generate a signing key. Writes the private key to FILE (0600) and prints the public key for release.keys.

  publish --key FILE [--dist DIR] [--channel NAME] PROGRAM…
      Copy programs into a dist folder and publish them in a signed channel.
      Use --release-version and --commit if the programs do not print them, and --arch (x64, arm64) for scripts.

  verify --keys FILE [--dist DIR] [--channel NAME]
      Verify a dist folder the way a machine that pins the keys in FILE would.

DIR defaults to dist/release. NAME defaults to ${DEFAULT_CHANNEL} for publish, and to all channels for verify.
Exit codes: 0 success, 1 verification failed, 64 usage error, 65 unusable file, 70 build failed.`

const DIST = 'dist/release'

// No top-level await, as in the other entry points.
void runLine(process.argv.slice(2))

async function runLine([command, ...args]: readonly string[]): Promise<void> {
  try {
    process.exitCode = await run(command, args)
  } catch (error) {
    if (error instanceof BuildError) {
      printError(`${error.message}\n${error.hint}`)
      process.exitCode = BuildError.exitCode
      return
    }
    if (!(error instanceof CodedError)) throw error
    printError(`error[${error.code}]: ${error.message}${error.hint === undefined ? '' : `\n  next: ${error.hint}`}`)
    process.exitCode = error.code === 'usage' ? EXIT.usage : EXIT.badInput
  }
}

async function run(command: string | undefined, args: readonly string[]): Promise<number> {
  const { values, positionals } = readFlags(args)
  if (values.help || command === '--help' || command === 'help') {
    print(HELP)
    return EXIT.done
  }
  switch (command) {
    case 'build':
    case 'build-image':
      return build(values, command === 'build-image')
    case 'keygen':
      print(await makeSigningKey(resolve(needed(values.out, '--out'))))
      return EXIT.done
    case 'publish':
      return publishPrograms(values, positionals)
    case 'verify':
      return verifyFolder(values)
    default:
      throw usage(command === undefined ? 'missing command' : `unknown command: ${command}`)
  }
}

type Flags = ReturnType<typeof readFlags>['values']

function readFlags(args: readonly string[]) {
  const text = { type: 'string' } as const
  try {
    return parseArgs({
      args: [...args],
      allowPositionals: true,
      options: {
        help: { type: 'boolean', default: false },
        fast: { type: 'boolean', default: false },
        'no-appliance': { type: 'boolean', default: false },
        out: text,
        key: text,
        keys: text,
        dist: { ...text, default: DIST },
        channel: text,
        arch: text,
        'release-version': text,
        commit: text,
      },
    })
  } catch (error) {
    throw usage(messageOf(error))
  }
}

async function build(flags: Flags, isImage: boolean): Promise<number> {
  const arch = architectureIn(flags)
  const checkout = readCheckout()
  const out = resolve(flags.out ?? join(checkout.root, isImage ? 'dist/appliance' : 'dist/artifacts'))
  await (isImage ? buildReleaseImage : buildRelease)({
    ...checkout,
    out,
    architectures: arch === undefined ? ['x64', 'arm64'] : [arch],
    signer: await readSigningKey(flags.key ?? (await defaultKey())),
    hasAppliance: isImage || (arch !== 'arm64' && !flags['no-appliance']),
    compression: flags.fast ? 'fast' : 'small',
    report: print,
  })
  print(`the ${isImage ? 'appliance' : 'release'} is in ${out}`)
  return EXIT.done
}

/** The key is kept outside the checkout, because machines accept updates only from the key of their first install. */
async function defaultKey(): Promise<string> {
  const path = join(homedir(), '.config/muster/release.key')
  if (existsSync(path)) return path
  await mkdir(dirname(path), { recursive: true, mode: 0o700 })
  await makeSigningKey(path)
  print(`created the signing key ${path}. Back it up: installed agents accept only updates that it has signed.`)
  return path
}

function architectureIn({ arch }: Flags): Architecture | undefined {
  if (arch === undefined || arch === 'x64' || arch === 'arm64') return arch
  throw usage('--arch must be x64 or arm64')
}

async function publishPrograms(flags: Flags, paths: readonly string[]): Promise<number> {
  const channel = channelOf(flags.channel) ?? DEFAULT_CHANNEL
  const arch = architectureIn(flags)
  if (paths.length === 0) throw usage('no program specified')
  const signer = await readSigningKey(resolve(needed(flags.key, '--key')))
  const programs = await Promise.all(paths.map((path) => readProgramFile(resolve(path), arch)))
  const { commit, 'release-version': version } = flags
  const dist = resolve(flags.dist)
  const release = await publish({ dist, channel, signer, programs, version, commit, now: systemClock.now() })
  print(`channel ${channel} now serves ${release.version}, published ${release.publishedAt}`)
  for (const { name, os, arch, bytes, sha256 } of release.files) {
    print(`  ${name} ${os} ${arch}, ${(bytes / 1e6).toFixed(1)} MB, ${sha256}`)
  }
  return EXIT.done
}

async function verifyFolder(flags: Flags): Promise<number> {
  const path = resolve(needed(flags.keys, '--keys'))
  const keys = decodeReleaseKeys(await readText(path), path)
  const findings = await verifyDist(resolve(flags.dist), keys, channelOf(flags.channel))
  for (const { channel, release, problems } of findings) {
    const what =
      release === undefined ? 'failed verification' : `serves ${release.version}, published ${release.publishedAt}`
    print(`channel ${channel} ${what}${problems.length === 0 ? ', all files verified' : ''}`)
    for (const problem of problems) printError(`  ${problem}`)
  }
  if (findings.length === 0) printError('no channels found')
  return findings.length > 0 && findings.every(({ problems }) => problems.length === 0) ? EXIT.done : EXIT.failed
}

function channelOf(name: string | undefined): string | undefined {
  if (name === undefined || isChannelName(name)) return name
  throw usage('a channel name may contain only lowercase letters, digits and dashes')
}

async function readText(path: string): Promise<string> {
  try {
    return decodeText(await readFile(path), path)
  } catch (cause) {
    throw new PublishError('bad-file', `${path} cannot be read`, {
      cause,
      hint: 'Check that the file exists and is UTF-8.',
    })
  }
}

function needed(value: string | undefined, flag: string): string {
  if (value === undefined) throw usage(`${flag} is required`)
  return value
}

function usage(message: string): PublishError {
  return new PublishError('usage', message, { hint: 'Run npm run release -- --help for usage.' })
}

function print(line: string): void {
  process.stdout.write(`${line}\n`)
}

function printError(line: string): void {
  process.stderr.write(`${line}\n`)
}
