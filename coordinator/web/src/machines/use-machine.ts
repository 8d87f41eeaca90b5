import { canSendOrdersTo } from '@muster/protocol/orders/followers.ts'
import type { OwnedMachine } from '@muster/protocol/orders/owned-machine.ts'
import type { Machine } from '@muster/protocol/wire/machines.ts'
import { queryOptions, useMutation, useQuery, useQueryClient } from '@tanstack/react-query'
import { type Owner, speakWith } from '../orders/owner-query.ts'

/** A machine that answers this browser. */
export interface MachineTalk {
  readonly machine: Machine
  speak(signal: AbortSignal): OwnedMachine
}

/** The talk with a machine; undefined when it does not obey this browser. */
export function talkWith(owner: Owner | undefined, machine: Machine): MachineTalk | undefined {
  if (owner === undefined || !canSendOrdersTo(owner.client, machine)) return undefined
  return { machine, speak: (signal) => speakWith(owner, machine, signal) }
}

function viewQuery(talk: MachineTalk | undefined) {
  const machine = talk?.machine
  // Asked again when it reports another end of an apply, by whomever.
  const mark = [machine?.status.lastApply?.finishedAt, machine?.status.isFollowing]
  return queryOptions({
    queryKey: ['machine-view', machine?.id, ...mark],
    queryFn: async ({ signal }) => {
      if (talk === undefined) throw new Error('no connection to the machine')
      return talk.speak(signal).inspect(['history', 'undo'])
    },
    enabled: machine?.isOnline === true && machine.status.state !== 'applying',
    retry: false,
    staleTime: Number.POSITIVE_INFINITY,
  })
}

/** How the machine itself says that it is: its history, and what undoing would do. */
export function useMachineView(talk: MachineTalk | undefined) {
  return useQuery(viewQuery(talk))
}

/** What the machine is made of; asked for by a click, since it costs the machine a second. */
export function useHardware(talk: MachineTalk) {
  return useMutation({
    mutationFn: () => talk.speak(AbortSignal.timeout(60_000)).inspect(['hardware']),
  })
}

/** Turns following on or off. */
export function useFollow(talk: MachineTalk) {
  const refresh = useRefresh()
  return useMutation({
    mutationFn: ({ ticket, isFollowing }: { ticket: string; isFollowing: boolean }) =>
      talk.speak(AbortSignal.timeout(60_000)).follow(ticket, isFollowing),
    onSettled: refresh,
  })
}

/** Takes the last apply back. */
export function useUndo(talk: MachineTalk) {
  const refresh = useRefresh()
  return useMutation({
    mutationFn: ({ ticket, isForced }: { ticket: string; isForced: boolean }) =>
      talk.speak(new AbortController().signal).undo(ticket, isForced, () => undefined),
    onSettled: refresh,
  })
}

function useRefresh() {
  const queries = useQueryClient()
  return async () => {
    await queries.invalidateQueries({ queryKey: ['machines'] })
    await queries.invalidateQueries({ queryKey: ['machine-view'] })
  }
}
