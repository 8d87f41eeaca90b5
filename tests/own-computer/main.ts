import { once } from 'node:events'
import { parseArgs } from 'node:util'
import { installNeeds } from '../needs/install.ts'
import { signUp } from '../running/account.ts'
import { createComputer, SHARING_PACKAGES } from './computer.ts'

/**
 * `node tests/own-computer/main.ts [--coordinator] [PACKAGE…]`: keeps the computer of the `own-computer` tests running,
 * for trying things by hand. Its CLI runs from this checkout's sources.
 */
async function main(): Promise<void> {
  const { values, positionals } = parseArgs({ options: { coordinator: { type: 'boolean' } }, allowPositionals: true })
  const stopped = Promise.race([once(process, 'SIGINT'), once(process, 'SIGTERM')])
  await installNeeds(['own-computer', 'system-tools'], report)
  await using computer = await createComputer({ packages: [...SHARING_PACKAGES, ...positionals], isFromSources: true })
  if (values.coordinator === true) {
    const { url } = await computer.startCoordinator()
    const { login, password } = await signUp(url)
    report(`Sign in as ${login} with the password "${password}":\n  ${url}`)
  }
  report(`Open a shell on the computer, or run a command there:\n  ${computer.shell} [COMMAND]`)
  report(`Press Ctrl-C or run "kill ${process.pid}" to stop everything.`)
  await stopped
}

function report(line: string): void {
  process.stdout.write(`${line}\n`)
}

await main()
