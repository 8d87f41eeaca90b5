import type { ErrorEntry } from './error-table.ts'

/** Error codes of clusters, and of the clouds that they run in. */
export const CLUSTER_ERRORS = {
  'not-deployed': {
    status: 404,
    title: 'The cluster was never deployed',
    hint: 'Deploy it with "muster cluster deploy".',
    explanation: 'A cluster has machines in clouds only after it was deployed.',
  },
  'no-catalog': {
    status: 404,
    title: 'The cloud has not offered anything yet',
    hint: 'Enroll its agent, and start it. It tells what can be had within a minute.',
    explanation: 'Flavors, images and limits are known from the agent of a cloud alone.',
  },
  'cluster-name-taken': {
    status: 409,
    title: 'You already have a cluster with this name',
    hint: 'Choose another name, or publish a new definition of the cluster that has it.',
    explanation: 'Each cluster of one owner has its own name; names of deleted clusters are free again.',
  },
  'cluster-deployed': {
    status: 409,
    title: 'The cluster still has machines',
    hint: 'End them first. "muster cluster delete NAME" does both.',
    explanation:
      'Clouds go on with the machines of a cluster until they are told to end them, which nobody could do once the cluster is deleted.',
  },
  'deployment-changed': {
    status: 409,
    title: 'The deployment was changed in the meantime',
    hint: 'Read it again, look at what changed, and repeat with its revision.',
    explanation: 'Another client has deployed this cluster since you read it.',
  },
  'cloud-name-taken': {
    status: 409,
    title: 'You already have a cloud with this name',
    hint: 'Choose another name, or make a new token for the cloud that has it.',
    explanation: 'Each cloud of one owner has its own name.',
  },
  'cloud-in-use': {
    status: 409,
    title: 'Clusters may have machines in this cloud',
    hint: 'Deploy these clusters without it, or delete them, first.',
    explanation:
      'Only the agent of a cloud can end its machines, and it is no longer believed once the cloud is deleted.',
  },
  'agent-taken': {
    status: 409,
    title: 'This agent already serves another cloud',
    hint: 'Use an agent with a state directory of its own for each cloud, or delete the other cloud first.',
    explanation: 'Clusters know an agent by its key, and would not know which of two clouds is meant.',
  },
  'key-changed': {
    status: 409,
    title: 'This cluster trusts a different key',
    hint: 'Restore the mesh key from the backup, or create the cluster again.',
    explanation:
      'Members trust the key that the coordinator had when the cluster was created. It has a different key now, so they would reject whatever it signs.',
  },
  'no-free-slot': {
    status: 409,
    title: 'Every place of this service is taken',
    hint: 'Name the slot whose machine should be replaced, remove a member, or raise the count in the definition.',
    explanation: 'The definition limits the number of machines of a service, and all of them are there.',
  },
  'too-many-revoked': {
    status: 409,
    title: 'Too many members were removed',
    hint: 'Create the cluster again.',
    explanation: 'Every member keeps the list of removed members, which holds at most 5000.',
  },
  'invalid-cluster': {
    status: 422,
    title: 'The definition is contradictory',
    hint: 'Correct what is named.',
    explanation:
      'The fields are valid but do not fit together: a name is used twice, a dependency is missing or circular, or a field does not apply to this kind of service.',
  },
  'invalid-deployment': {
    status: 422,
    title: 'The deployment does not fit the definition',
    hint: 'Correct what is named, or publish a definition that fits first.',
    explanation:
      'Its machines must be of services and in clouds of the latest definition, and each of these clouds needs an agent.',
  },
  'cloud-not-yours': {
    status: 422,
    title: 'You cannot use one of these clouds',
    hint: 'Name the agents of your own clouds in the definition: "muster cloud list" shows them.',
    explanation: 'The definition names an agent that serves no cloud of your account, or no longer does.',
  },
  'no-such-slot': {
    status: 422,
    title: 'The cluster has no such place',
    hint: 'Name a service and a cloud of the definition, and a slot below its count.',
    explanation: 'A machine can be added only for a service and a cloud of the definition.',
  },
  'agent-silent': {
    status: 503,
    title: 'The agent of this cloud does not answer',
    hint: 'Look after it: "muster cloud show NAME" says when it was heard last.',
    explanation: 'Only the agent of a cloud can read the consoles of its machines, and it has not answered in time.',
  },
  'mesh-off': {
    status: 503,
    title: 'Clusters are switched off on this coordinator',
    hint: 'Ask the operator to switch them on (see "The mesh" in /help/operations.html).',
    explanation: 'Clusters need the mesh part of the coordinator, which is switched off here or has not started yet.',
  },
} as const satisfies Readonly<Record<string, ErrorEntry>>
