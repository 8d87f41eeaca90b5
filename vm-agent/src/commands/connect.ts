import { createInterface } from 'node:readline'
import { missingSettings } from '@muster/image-hooks/agent-config.ts'
import { ApiError } from '@muster/protocol/api/api-error.ts'
import { hasBrokenPin } from '@muster/protocol/api/pinned-url.ts'
import { createRequester } from '@muster/protocol/api/requester.ts'
import { Meta } from '@muster/protocol/wire/coordinator/meta.ts'
import { type CommandIo, print } from '@muster/runtime/commands/command-io.ts'
import { ConfigError } from '@muster/runtime/config/config-error.ts'
import { replacePublicFile } from '@muster/runtime/files/durable-file.ts'
import { readTextIfPresent } from '@muster/runtime/files/read-file.ts'
import { parseBaseUrl } from '@muster/runtime/http/base-url.ts'
import { EXIT } from '@muster/runtime/lifecycle/exit.ts'
import { systemRandom } from '@muster/runtime/time/random.ts'
import type { Command } from 'commander'
import { DEFAULT_CONFIG_PATH, loadAgentSettings } from '../agent/agent-settings.ts'
import { wrap } from '../console/format.ts'
import { createMachineFetch } from '../machine/machine-fetch.ts'
import { readNetworkFacts } from '../machine/network-facts.ts'
import { loadPairingRecord } from '../machine/pairing-record.ts'
import { createTreeReader } from '../machine/small-file.ts'
import { formatNoAddress, problemOf } from '../pairing/call-failure.ts'
import { PROBLEM_HINTS, type ProblemCause } from '../pairing/connection-problem.ts'
import { runCommand } from './command-error.ts'

interface ConnectFlags {
  readonly config: string
  readonly loginKey: string
}

const TIMEOUT_MS = 15_000
const MAX_URL_LENGTH = 500
const COLUMNS = 78
const EXAMPLE = 'such as muster.example.org or http://192.0.2.7:8080'

/** Whoever reads these has no shell on the machine. */
const HINTS: Readonly<Record<ProblemCause, string>> = {
  ...PROBLEM_HINTS,
  dns: 'Check the spelling. If you need a VPN, this machine needs it too.',
  tls: 'Enter the whole address as the page shows it, including any "http://". For a private certificate authority, attach the seed ISO from that page.',
  unknown: 'Enter the whole address as the page shows it, including any "http://".',
}

/** Registers `connect`, which the agent starts on the consoles of a machine that has no coordinator. */
export function registerConnect(program: Command, io: CommandIo): void {
  program
    .command('connect', { hidden: true })
    .description("prompt for this machine's first coordinator, check it and save it")
    .option('--config <file>', 'agent configuration file', DEFAULT_CONFIG_PATH)
    .option('--login-key <key>', 'the key that leads to a login prompt', 'Ctrl-D')
    .action((flags: ConnectFlags) => runCommand(io, false, () => prompt(io, flags)))
}

async function prompt(io: CommandIo, flags: ConnectFlags) {
  await requireUnconnected(flags)
  const show = (...texts: readonly string[]) =>
    print(io, ['', ...texts.flatMap((text) => wrap(text, COLUMNS)), ''].join('\n'))
  const introduce = (...notes: readonly string[]) =>
    show(
      'MUSTER: this machine needs a coordinator before it can show its PIN.',
      `Enter the address from your "Pair a machine" page, ${EXAMPLE}. To log in instead, press ${flags.loginKey}.`,
      ...notes,
    )
  // Without a note on the network, which is often a second away at this point.
  introduce()
  using terminal = createInterface({ input: io.input, output: io.output, prompt: 'Coordinator: ', signal: io.signal })
  let isOpen = true
  terminal.once('close', () => {
    isOpen = false
  })
  // There is no shell that could resume a suspended prompt.
  terminal.on('SIGTSTP', () => undefined)
  terminal.on('SIGINT', () => terminal.write(undefined, { ctrl: true, name: 'u' }))
  terminal.prompt()
  for await (const line of terminal) {
    const url = parseAddress(line.trim())
    // A serial console is blank to someone who connects late, so she presses Enter.
    if (line.trim() === '') introduce(...((await networkProblem(io.signal)) ?? []))
    else if (url === undefined) show(`That is not a valid address. Enter one ${EXAMPLE}.`)
    else {
      print(io, `Connecting to ${url} ...`)
      const problem = await probe(url, io.signal)
      if (problem === undefined) return await save(io, flags, url)
      show(...((await networkProblem(io.signal)) ?? problem))
    }
    if (isOpen) terminal.prompt()
  }
  return EXIT.done
}

async function save(io: CommandIo, flags: ConnectFlags, coordinator: string) {
  // Another console may have been faster.
  await requireUnconnected(flags)
  const text = await readTextIfPresent(flags.config)
  await replacePublicFile(flags.config, text + missingSettings(text, { coordinator }).added)
  print(io, 'Connected. Requesting a PIN ...')
  return EXIT.done
}

/** The prompt needs no login, so it never replaces a coordinator or an owner. */
async function requireUnconnected({ config }: ConnectFlags): Promise<void> {
  const { coordinatorUrl, stateDir } = await loadAgentSettings({ config }, { needsCoordinator: false })
  if (coordinatorUrl === '' && (await loadPairingRecord(stateDir)) === undefined) return
  throw new ConfigError('invalid', 'This machine already has a coordinator', {
    hint: `To change it, log in and edit ${config}.`,
  })
}

/** Accepts a bare host name, which means HTTPS, and the URL of the pairing page. */
function parseAddress(text: string): string | undefined {
  if (text.length > MAX_URL_LENGTH || /[^!-~]/.test(text)) return undefined
  const url = parseBaseUrl(text.includes('://') ? text : `https://${text}`)
  return url === undefined || hasBrokenPin(url) ? undefined : url.href.replace(/(?<!\/)(\/pair)?\/*$/, '')
}

/** @returns the reason and a hint, unless a coordinator responds at the URL */
async function probe(baseUrl: string, signal: AbortSignal): Promise<readonly string[] | undefined> {
  const requester = createRequester({
    baseUrl,
    fetch: createMachineFetch(),
    random: systemRandom,
    timeoutMs: TIMEOUT_MS,
  })
  try {
    await requester.send({ method: 'GET', path: '/.well-known/muster.json', response: Meta, signal })
    return undefined
  } catch (error) {
    if (!(error instanceof ApiError)) throw error
    const { cause, detail } = problemOf(error)
    if (detail.includes('WRONG_VERSION_NUMBER'))
      return ['The server at this address does not use HTTPS.', HINTS.unknown]
    if (cause === 'refuses') return ['The server at this address is not a Muster coordinator.', HINTS['not-muster']]
    if (/^(localhost|127\.)/.test(new URL(baseUrl).hostname) && cause === 'refused')
      return [detail, 'That address is this machine itself. In QEMU and VirtualBox, your computer is 10.0.2.2.']
    return [detail, HINTS[cause]]
  }
}

async function networkProblem(signal: AbortSignal): Promise<readonly string[] | undefined> {
  const { addresses, cards } = await readNetworkFacts(createTreeReader('/', signal))
  return addresses.length > 0 ? undefined : [formatNoAddress(cards), HINTS['no-network']]
}
