import {
  Group,
  GroupList,
  type GroupMember,
  GroupMemberList,
  type Invitation,
  InvitationList,
  IssuedInvitation,
  type NewGroup,
  type NewInvitation,
} from '../wire/accounts/groups.ts'
import { API_BASE } from '../wire/common.ts'
import type { CallOptions, Requester } from './requester.ts'

/** Groups of users to share resources with. */
export interface GroupsApi {
  /** Lists the groups that the account belongs to. */
  list(options?: CallOptions): Promise<GroupList>
  /** @throws {ApiError} group-name-taken */
  create(group: NewGroup, options?: CallOptions): Promise<Group>
  remove(groupId: string, options?: CallOptions): Promise<void>
  members(groupId: string, options?: CallOptions): Promise<readonly GroupMember[]>
  /** Removes a member. The owner can remove anyone; members can remove themselves. */
  removeMember(groupId: string, login: string, options?: CallOptions): Promise<void>
  invitations(groupId: string, options?: CallOptions): Promise<readonly Invitation[]>
  invite(groupId: string, invitation: NewInvitation, options?: CallOptions): Promise<IssuedInvitation>
  revokeInvitation(groupId: string, invitationId: string, options?: CallOptions): Promise<void>
  /** Returns the group that an invitation is for. @throws {ApiError} invitation-unknown */
  previewInvitation(token: string, options?: CallOptions): Promise<Group>
  /** Joins the group. @throws {ApiError} invitation-unknown, too-many */
  join(token: string, options?: CallOptions): Promise<Group>
}

const PATH = `${API_BASE}/groups`
const INVITATIONS = `${API_BASE}/group-invitations`

/** `GroupsApi` over a requester. */
export function createGroupsApi({ send, run }: Requester): GroupsApi {
  const pathOf = (groupId: string, rest = '') => `${PATH}/${encodeURIComponent(groupId)}${rest}`
  return {
    async list(options) {
      return (await send({ ...options, method: 'GET', path: PATH, response: GroupList })).value
    },
    async create(body, options) {
      return (await send({ ...options, method: 'POST', path: PATH, body, response: Group, isIdempotent: true })).value
    },
    remove: (groupId, options) => run({ ...options, method: 'DELETE', path: pathOf(groupId) }),
    async members(groupId, options) {
      const path = pathOf(groupId, '/members')
      return (await send({ ...options, method: 'GET', path, response: GroupMemberList })).value.items
    },
    removeMember: (groupId, login, options) =>
      run({ ...options, method: 'DELETE', path: pathOf(groupId, `/members/${encodeURIComponent(login)}`) }),
    async invitations(groupId, options) {
      const path = pathOf(groupId, '/invitations')
      return (await send({ ...options, method: 'GET', path, response: InvitationList })).value.items
    },
    async invite(groupId, body, options) {
      const path = pathOf(groupId, '/invitations')
      return (await send({ ...options, method: 'POST', path, body, response: IssuedInvitation })).value
    },
    revokeInvitation: (groupId, id, options) =>
      run({ ...options, method: 'DELETE', path: pathOf(groupId, `/invitations/${encodeURIComponent(id)}`) }),
    async previewInvitation(token, options) {
      const path = `${INVITATIONS}/preview`
      return (await send({ ...options, method: 'POST', path, body: { token }, response: Group })).value
    },
    async join(token, options) {
      const path = `${INVITATIONS}/accept`
      return (await send({ ...options, method: 'POST', path, body: { token }, response: Group })).value
    },
  }
}
