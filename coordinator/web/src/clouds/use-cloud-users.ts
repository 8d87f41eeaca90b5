import {
  cancelCloudTransfer,
  proposeCloudTransfer,
  readCloudUsers,
  renewCloudUsers,
  shareCloud,
  takeOverCloud,
  unshareCloud,
} from '@muster/protocol/orders/cloud-users.ts'
import { OrderError } from '@muster/protocol/orders/order-error.ts'
import type { CloudAllowance } from '@muster/protocol/wire/clouds.ts'
import { useMutation, useQuery, useQueryClient } from '@tanstack/react-query'
import { type Owner, useOwner } from '../orders/owner-query.ts'

/** Who may use a cloud by the list that the owner has signed. */
export function useCloudUsers(cloudId: string) {
  const { data: owner } = useOwner()
  return useQuery({
    queryKey: ['clouds', 'access', cloudId, owner?.client.keyring().version],
    queryFn: ({ signal }) => readCloudUsers(known(owner).client, cloudId, signal),
    enabled: owner !== undefined,
  })
}

/** Lets somebody use a cloud, with these limits. */
export function useShareCloud(cloudId: string) {
  return useSigned(({ client }, { account, allowance }: { account: string; allowance: CloudAllowance }) =>
    shareCloud(client, cloudId, account, () => allowance),
  )
}

/** Takes a cloud back from somebody. */
export function useUnshareCloud(cloudId: string) {
  return useSigned(({ client }, account: string) => unshareCloud(client, cloudId, account))
}

/** Signs a list again that no longer counts, for those of its accounts who are meant. */
export function useRenewUsers(cloudId: string) {
  return useSigned(({ client }, accounts: readonly string[]) =>
    renewCloudUsers(client, cloudId, ({ account }) => accounts.includes(account)),
  )
}

/** Offers a cloud to somebody by sign-in name. */
export function useOfferCloud(cloudId: string) {
  return useSigned(({ client }, login: string) => proposeCloudTransfer(client, cloudId, login))
}

/** Takes such an offer back. */
export function useTakeOfferBack(cloudId: string) {
  return useSigned<void, void>(({ client }) => cancelCloudTransfer(client, cloudId))
}

/** Takes a cloud over that somebody offers. */
export function useTakeOverCloud(cloudId: string) {
  return useSigned<void, void>(({ client }) => takeOverCloud(client, cloudId))
}

/** A change that this browser signs. */
function useSigned<Wish, Answer>(change: (owner: Owner, wish: Wish) => Promise<Answer>) {
  const { data: owner } = useOwner()
  const queries = useQueryClient()
  return useMutation({
    mutationFn: (wish: Wish) => change(known(owner), wish),
    onSettled: () => queries.invalidateQueries({ queryKey: ['clouds'] }),
  })
}

function known(owner: Owner | undefined): Owner {
  if (owner !== undefined) return owner
  throw new OrderError('unknown-client', 'This browser’s keys have not loaded yet', { hint: 'Try again.' })
}
