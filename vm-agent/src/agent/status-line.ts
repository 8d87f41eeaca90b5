import { formatActivity, formatContext, formatUserData } from '../console/format.ts'
import type { ConsoleBody, ConsoleView } from '../console/view.ts'

/** Formats the machine's state as one line for `systemctl status` and logs. Never includes the PIN. */
export function statusLine({ body, userData }: Pick<ConsoleView, 'body' | 'userData'>): string {
  const summary = bodyLine(body)
  return userData === undefined || (userData.phase === 'applied' && userData.summary.outcome !== 'partial')
    ? summary
    : `${summary}; user-data: ${formatUserData(userData)}`
}

function bodyLine(body: ConsoleBody): string {
  switch (body.kind) {
    case 'starting':
      return 'not paired, requesting a PIN'
    case 'offline':
      return `not paired: ${body.problem.detail}`
    case 'pausing':
      return 'not paired, paused after wrong PINs'
    case 'pin':
      return body.owner === undefined
        ? 'not paired, a PIN is on the console'
        : `paired with ${body.owner}, a PIN for another device is on the console`
    case 'completing':
      return `pairing with ${body.login}`
    case 'paired': {
      const context = body.context === undefined ? 'no context' : formatContext(body.context)
      const partly = body.lastApply?.outcome === 'partial' ? ' (partly applied)' : ''
      return `paired with ${body.owner}, ${context}${partly}, ${formatActivity(body.activity)}`
    }
    case 'forgotten':
      return `${body.owner} removed this machine`
    case 'member':
      return 'member of a cluster'
    case 'alone':
      return 'has no coordinator'
    case 'stopped':
      return 'stopped'
  }
}
