import type { SerialConsole } from './serial-console.ts'

/** A login session on a console. */
export interface Shell {
  /** Runs a command and returns its trimmed output. @throws if the exit code is not 0 */
  run(command: string): Promise<string>
  logOut(): Promise<void>
}

/**
 * Matches a getty prompt, but not the "Last login" line. It is not anchored to the end, because the kernel and
 * cloud-init write to the same console at any time.
 */
const LOGIN = /^(?!Last )\S+ login: /m
/** Maximum login attempts. A getty discards input and prompts again whenever its issue file changes. */
const MAX_TRIES = 10

/** Waits for the login prompt and logs in. @throws if every attempt fails */
export async function logIn(console: SerialConsole, user: string, password: string): Promise<Shell> {
  await console.expect(LOGIN)
  for (let tries = 0; tries < MAX_TRIES; tries++) if (await isLetIn(console, user, password)) return shellOn(console)
  throw new Error(`${user} cannot log in:\n${console.text().slice(-2_000)}`)
}

/** Makes one login attempt, which ends at a shell prompt or at the next login prompt. */
async function isLetIn(console: SerialConsole, user: string, password: string): Promise<boolean> {
  const named = console.position()
  console.type(`${user}\n`)
  const [requested] = await console.expect(/Password: |^(?!Last )\S+ login: /m, { after: named })
  if (!requested.startsWith('Password')) return false
  const proved = console.position()
  console.type(`${password}\n`)
  const [response] = await console.expect(/^\S+@\S+[$#] |^(?!Last )\S+ login: /m, { after: proved })
  return !response.endsWith('login: ')
}

function shellOn(console: SerialConsole): Shell {
  let commands = 0
  return {
    async run(command) {
      commands += 1
      const from = console.position()
      // The quotes keep the echoed input from matching the output pattern.
      console.type(`echo '<'${commands}; ${command}; printf '\\n>'${commands}:%s'\\n' $?\n`)
      const pattern = new RegExp(`^<${commands}\\n([\\s\\S]*?)^>${commands}:(\\d+)$`, 'm')
      const [, output = '', code] = await console.expect(pattern, { after: from })
      if (code !== '0') throw new Error(`${command} ended with ${code}: ${output}`)
      return output.trim()
    },
    async logOut() {
      const from = console.position()
      console.type('exit\n')
      await console.expect(LOGIN, { after: from })
    },
  }
}
