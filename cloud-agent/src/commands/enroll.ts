import { quoteShell } from '@muster/contexts/bootstrap/shell-quote.ts'
import { ApiError } from '@muster/protocol/api/api-error.ts'
import type { Secret } from '@muster/protocol/secret.ts'
import type { EnrolledAgent, Enrollment } from '@muster/protocol/wire/cloud-agents.ts'
import { print } from '@muster/runtime/commands/command-io.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { systemRandom } from '@muster/runtime/time/random.ts'
import { type Command, InvalidArgumentError } from 'commander'
import { AgentError } from '../agent/agent-error.ts'
import { drawAgentKeys } from '../agent/agent-keys.ts'
import { type AgentFlags, DEFAULT_CONFIG_PATH, loadAgentSettings } from '../agent/agent-settings.ts'
import { writeEnrollment } from '../agent/enrollment.ts'
import type { AgentIo } from './agent-io.ts'
import { withAgentOptions } from './agent-options.ts'
import { openApi } from './open-api.ts'
import { readToken } from './read-token.ts'
import { runCommand } from './run-command.ts'

interface EnrollFlags extends AgentFlags {
  readonly coordinator: string
  readonly tokenFile?: string
}

const HELP = `
The token comes from "muster cloud add NAME", or from the page of the cloud. It is asked for here, or read from standard
input. It can be used once. Enrolling again keeps keys and machines.`

/** Adds `enroll`. */
export function registerEnroll(program: Command, io: AgentIo): void {
  withAgentOptions(program.command('enroll').description('enroll this agent for a cloud, with a token of its owner'))
    .requiredOption('--coordinator <url>', 'address of the coordinator', addressOf)
    .option('--token-file <file>', 'file with the token, which only you can read')
    .addHelpText('after', HELP)
    .action((flags: EnrollFlags) => runCommand(io, false, () => enroll(io, flags)))
}

async function enroll(io: AgentIo, flags: EnrollFlags): Promise<ExitCode> {
  const { stateFolder, driver } = await loadAgentSettings(flags)
  // Drawn first: a state folder that cannot be written must not cost the token.
  const keys = await drawAgentKeys(stateFolder, systemRandom)
  const token = await readToken(io, flags.tokenFile)
  const agent = await exchangeToken(flags.coordinator, token, { peer: keys.identity.peer, sealing: keys.sealing })
  await writeEnrollment(stateFolder, {
    coordinatorUrl: flags.coordinator,
    agent,
    peer: keys.identity.peer,
    isReplaced: false,
  })
  const config = flags.config ?? DEFAULT_CONFIG_PATH
  print(io, `This agent serves the cloud ${agent.name} of ${flags.coordinator}.`)
  if (driver === undefined) print(io, `Next, say in ${config} which cloud it is: docs/guides/clouds has the settings.`)
  const options = optionsAgain(flags)
  print(io, `${driver === undefined ? 'Then' : 'Next,'} check everything:  muster-cloud-agent doctor${options}`)
  print(io, `And start it:             muster-cloud-agent run${options}`)
  return EXIT.done
}

/** The other commands need the same files. */
function optionsAgain({ config, state }: AgentFlags): string {
  const given = Object.entries({ config, state }).filter((one): one is [string, string] => one[1] !== undefined)
  return given.map(([name, path]) => ` --${name} ${quoteShell(path)}`).join('')
}

async function exchangeToken(coordinatorUrl: string, token: Secret, keys: Enrollment): Promise<EnrolledAgent> {
  try {
    return await openApi(coordinatorUrl).withToken(token).clouds.enroll(keys)
  } catch (cause) {
    if (!(cause instanceof ApiError) || cause.status !== 401) throw cause
    throw new AgentError('token-refused', 'The coordinator does not accept this token', {
      cause,
      hint: 'It was used or replaced, or has expired. Get a new one with "muster cloud token NAME".',
    })
  }
}

function addressOf(value: string): string {
  const url = URL.parse(value)
  const isRight = url !== null && /^https?:$/.test(url.protocol) && url.username === '' && url.search === ''
  if (!isRight) throw new InvalidArgumentError('It must be an address such as https://muster.example.org.')
  return value.replace(/\/+$/, '')
}
