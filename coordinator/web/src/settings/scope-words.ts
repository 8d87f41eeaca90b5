import type { Scope } from '@muster/protocol/wire/accounts.ts'

/** What each scope allows, for people. */
export const SCOPE_WORDS: Readonly<Record<Scope, string>> = {
  'contexts:read': 'Read contexts',
  'contexts:write': 'Write and delete contexts',
  'machines:read': 'View machines',
  'machines:write': 'Rename and forget machines',
  'clusters:read': 'View clusters, their members and clouds',
  'clusters:write': 'Create, change and delete clusters and clouds',
  'pairings:claim': 'Pair machines',
  'events:read': 'Stream events',
  'groups:read': 'View groups and their members',
  'groups:write': 'Create, join and leave groups, and invite people',
  'administration:read': 'Operators: view the status of all accounts and machines',
  'administration:write': 'Operators: moderate market listings',
  'account:read': 'View your sign-in methods, sessions and tokens',
}
