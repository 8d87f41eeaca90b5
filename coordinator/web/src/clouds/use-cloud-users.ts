import {
  changeCloudMachines,
  listCloudMachines,
  throughCoordinator,
} from '@muster/clusters/operations/cloud-machines.ts'
import { deleteVolume, type ListedVolume } from '@muster/clusters/operations/volumes.ts'
import { readCloudUsers, renewCloudUsers, shareCloud, unshareCloud } from '@muster/protocol/orders/cloud-users.ts'
import { OrderError } from '@muster/protocol/orders/order-error.ts'
import type { CloudMachine, MachineAction } from '@muster/protocol/wire/clusters/cloud-machines.ts'
import type { CloudAllowance } from '@muster/protocol/wire/clusters/clouds.ts'
import { useMutation, useQuery, useQueryClient } from '@tanstack/react-query'
import { type Owner, useOwner } from '../orders/owner-query.ts'

/** Reads a cloud's access list, which is signed by its owner. */
export function useCloudUsers(cloudId: string) {
  const { data: owner } = useOwner()
  return useQuery({
    queryKey: ['clouds', 'access', cloudId, owner?.client.keyring().version],
    queryFn: ({ signal }) => readCloudUsers(known(owner).client, cloudId, signal),
    enabled: owner !== undefined,
  })
}

/** Lists every machine in one of the account's clouds. The agent responds itself, so it must be online. */
export function useCloudMachines(cloudId: string, isOnline: boolean) {
  const { data: owner } = useOwner()
  return useQuery({
    queryKey: ['cloud-machines', cloudId, owner?.client.keyring().version],
    queryFn: ({ signal }) => listCloudMachines(throughCoordinator(known(owner).client, cloudId, Date.now, signal)),
    enabled: owner !== undefined && isOnline,
    refetchInterval: ({ state }) => (state.status === 'error' ? 30_000 : 5_000),
    retry: false,
  })
}

/** Starts, stops or deletes machines in one of the account's clouds. */
export function useChangeCloudMachines(cloudId: string, action: MachineAction) {
  const queries = useQueryClient()
  return useSigned(
    async ({ client }, { machines, deleteData }: { machines: readonly CloudMachine[]; deleteData: boolean }) => {
      await changeCloudMachines(throughCoordinator(client, cloudId, Date.now), action, machines, deleteData)
      await queries.invalidateQueries({ queryKey: ['cloud-machines', cloudId] })
    },
  )
}

/** Orders a volume's agent to delete it. */
export function useDeleteVolume() {
  return useSigned(({ client }, volume: ListedVolume) => deleteVolume(client, volume, Date.now()))
}

/** Shares a cloud with a user or group, subject to limits. */
export function useShareCloud(cloudId: string) {
  return useSigned(({ client }, { account, allowance }: { account: string; allowance: CloudAllowance }) =>
    shareCloud(client, cloudId, account, () => allowance),
  )
}

/** Revokes a user's or group's access to a cloud. */
export function useUnshareCloud(cloudId: string) {
  return useSigned(({ client }, account: string) => unshareCloud(client, cloudId, account))
}

/** Re-signs an access list that is no longer valid, keeping only the given accounts. */
export function useRenewUsers(cloudId: string) {
  return useSigned(({ client }, accounts: readonly string[]) =>
    renewCloudUsers(client, cloudId, ({ account }) => accounts.includes(account)),
  )
}

/** Wraps a mutation that needs this browser's signing key. */
function useSigned<Input, Result>(change: (owner: Owner, input: Input) => Promise<Result>) {
  const { data: owner } = useOwner()
  const queries = useQueryClient()
  return useMutation({
    mutationFn: (input: Input) => change(known(owner), input),
    onSettled: () => queries.invalidateQueries({ queryKey: ['clouds'] }),
  })
}

function known(owner: Owner | undefined): Owner {
  if (owner !== undefined) return owner
  throw new OrderError('unknown-client', 'This browser’s keys have not loaded yet', { hint: 'Try again.' })
}
