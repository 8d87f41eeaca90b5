/** `PATH` for programs that a context runs, as in a root login shell. */
export const SYSTEM_PATH = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin'

/** Account that a program runs as. */
export interface ProgramAccount {
  readonly name: string
  readonly uid: number
  readonly gid: number
  readonly home: string
  readonly shell: string
  /** Supplementary groups. */
  readonly groups: readonly number[]
}

/** The root account, which exists on every machine. */
export const ROOT_ACCOUNT: ProgramAccount = {
  name: 'root',
  uid: 0,
  gid: 0,
  home: '/root',
  shell: '/bin/bash',
  groups: [],
}

/**
 * Returns a clean environment, so that the agent's own variables, which may contain tokens, never reach a context's
 * programs.
 */
export function environmentFor(account: ProgramAccount): Readonly<Record<string, string>> {
  const { name, home, shell } = account
  return { PATH: SYSTEM_PATH, HOME: home, USER: name, LOGNAME: name, SHELL: shell, LANG: 'C.UTF-8' }
}
