import { readOptionalText } from '../filesystem/read-text.ts'
import type { PackageHost } from './package-manager.ts'

const NAMES = ['http_proxy', 'https_proxy', 'no_proxy'] as const

/** Values of `http_proxy`, `https_proxy` and `no_proxy`, as far as they are set. */
export type ProxyVariables = Readonly<Record<string, string>>

/** Returns the proxy variables of an environment, with lowercase names, which are the only ones that apt reads. */
export function proxyVariablesOf(env: Readonly<Record<string, string | undefined>>): ProxyVariables {
  return Object.fromEntries(
    NAMES.flatMap((name) => {
      const value = env[name] ?? env[name.toUpperCase()] ?? ''
      return value === '' ? [] : [[name, value]]
    }),
  )
}

/**
 * Returns the proxy variables of /etc/environment, overridden by the agent's own. The file is read each time, because
 * systemd does not pass it to services and the context may just have written it.
 */
export async function readProxyVariables({ tree, setting }: PackageHost): Promise<ProxyVariables> {
  return { ...parseProxyVariables((await readOptionalText(tree, '/etc/environment')) ?? ''), ...setting.proxy }
}

/** Returns the proxy variables in the text of /etc/environment. */
export function parseProxyVariables(text: string): ProxyVariables {
  const assignments = [...text.matchAll(/^[ \t]*(?:export[ \t]+)?(\w+)=["']?([^"'\n\0]*)/gm)]
  const fromFile = Object.fromEntries(assignments.map(([, name = '', value = '']) => [name, value.trim()]))
  return proxyVariablesOf(fromFile)
}
