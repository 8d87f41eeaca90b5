import type { EventType } from '@muster/protocol/wire/events.ts'

/** First part of a query's key: what it is about. */
export type QuerySubject =
  | 'session'
  | 'sessions'
  | 'contexts'
  | 'machines'
  | 'clusters'
  | 'clouds'
  | 'groups'
  | 'market'
  | 'tokens'
  | 'identities'

/** What has to be asked again after an event; every type of the log must be decided here. */
export const AFFECTED_BY_EVENT: Readonly<Record<EventType, readonly QuerySubject[]>> = {
  'account-created': [],
  'password-changed': ['session', 'sessions'],
  'account-deleted': ['session'],
  'operator-changed': ['session'],
  'identity-linked': ['identities'],
  'identity-removed': ['identities'],
  'session-started': ['sessions'],
  'session-ended': ['session', 'sessions'],
  'token-created': ['tokens'],
  'token-revoked': ['tokens'],
  'context-created': ['contexts'],
  'context-changed': ['contexts'],
  'context-version-published': ['contexts'],
  'context-deleted': ['contexts'],
  'market-changed': ['market', 'contexts', 'clusters'],
  'share-changed': ['contexts', 'clusters', 'machines', 'clouds'],
  'owner-changed': ['contexts', 'clusters', 'machines', 'clouds'],
  // What is shared with a group comes and goes with its members.
  'group-changed': ['groups', 'contexts', 'clusters', 'machines', 'clouds'],
  'pairing-claimed': [],
  'pairing-rejected': [],
  'pairing-completed': ['machines'],
  // Machine counts of versions follow the machines.
  'machine-status': ['machines', 'contexts'],
  'machine-renamed': ['machines'],
  'machine-pin-requested': [],
  'machine-forgotten': ['machines', 'contexts'],
  'machine-keys': ['machines'],
  // Whoever has sent an order waits for its answer; the others see what it changed in the machine's status.
  'machine-order': [],
  // The first list changes the deployments, and with them the plans that are shown.
  'keyring-changed': ['machines', 'clouds', 'clusters'],
  'cluster-created': ['clusters'],
  'cluster-changed': ['clusters'],
  'cluster-deleted': ['clusters'],
  'machine-authorized': ['clusters'],
  'member-revoked': ['clusters'],
  'cluster-mesh': ['clusters'],
  'deployment-changed': ['clusters'],
  'deployment-ended': ['clusters'],
  'cloud-created': ['clouds'],
  'cloud-changed': ['clouds'],
  'cloud-deleted': ['clouds'],
  'cloud-enrolled': ['clouds'],
  // A cluster tells of each cloud whether its agent answers.
  'cloud-online': ['clouds', 'clusters'],
  'cloud-offline': ['clouds', 'clusters'],
}
