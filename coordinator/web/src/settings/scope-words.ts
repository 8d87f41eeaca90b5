import type { Scope } from '@muster/protocol/wire/accounts.ts'

/** What each scope allows, for people. */
export const SCOPE_WORDS: Readonly<Record<Scope, string>> = {
  'contexts:read': 'Read contexts',
  'contexts:write': 'Write and delete contexts',
  'machines:read': 'See machines',
  'machines:write': 'Rename and forget machines',
  'clusters:read': 'See clusters, their members and clouds',
  'clusters:write': 'Make, change and delete clusters and clouds',
  'pairings:claim': 'Pair machines',
  'events:read': 'Follow events',
  'groups:read': 'See groups and their members',
  'groups:write': 'Make, join and leave groups, and invite people',
  'administration:read': 'As an operator: see how all accounts and machines do',
  'administration:write': 'As an operator: decide about entries of the market',
  'account:read': 'See how you sign in, your sessions and tokens',
}
