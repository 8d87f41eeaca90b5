import { type Static, Type } from 'typebox'

const Text = (maxLength: number) => Type.String({ minLength: 1, maxLength })
const Amount = Type.Integer({ minimum: 0, maximum: Number.MAX_SAFE_INTEGER })
const Tags = Type.Array(Text(60), { maxItems: 50 })

/** Money for one hour. */
export const Price = Type.Object({
  amount: Type.Number({ minimum: 0 }),
  currency: Type.String({ pattern: '^[A-Z]{3}$', description: 'a currency of three letters, such as EUR' }),
})
export type Price = Static<typeof Price>

/** A size of machines in a cloud. */
export const OfferedFlavor = Type.Object({
  id: Text(255),
  name: Text(255),
  cpus: Amount,
  memoryMiB: Amount,
  /** Missing when the image or the agent's settings decide it. */
  diskGiB: Type.Optional(Amount),
  tags: Tags,
  price: Type.Optional(Price),
  /** Of a spot machine. */
  spotPrice: Type.Optional(Price),
})
export type OfferedFlavor = Static<typeof OfferedFlavor>

/** A system that machines of a cloud start from. */
export const OfferedImage = Type.Object({
  id: Text(255),
  name: Text(255),
  tags: Tags,
  minDiskGiB: Type.Optional(Amount),
  minMemoryMiB: Type.Optional(Amount),
})
export type OfferedImage = Static<typeof OfferedImage>

/** What may still be taken, by the cloud's limits and those of its owner; a missing number has no known limit. */
export const OfferedRoom = Type.Object({
  instances: Type.Optional(Amount),
  cpus: Type.Optional(Amount),
  memoryMiB: Type.Optional(Amount),
})
export type OfferedRoom = Static<typeof OfferedRoom>

/** What the owner of a cloud lets one account use at most; a missing number has no limit. */
export const CloudAllowance = Type.Object({
  machines: Type.Optional(Amount),
  cpus: Type.Optional(Amount),
  memoryMiB: Type.Optional(Amount),
  /** New machines within one minute. */
  launchesPerMinute: Type.Optional(Amount),
  moneyPerMonth: Type.Optional(Price),
})
export type CloudAllowance = Static<typeof CloudAllowance>

/** An account that somebody else lets use his cloud. */
export const CloudUser = Type.Object({
  /** Name or id of an account, or name of a group, as the owner of the cloud has written it. */
  account: Text(400),
  /** On the list that the owner has signed; the others stand in the file of the agent. */
  isSigned: Type.Optional(Type.Boolean()),
  allowance: CloudAllowance,
  /** What its machines take now. */
  machines: Amount,
  cpus: Amount,
  memoryMiB: Amount,
  /** What they have cost this month, by currency. */
  spent: Type.Array(Price, { maxItems: 10 }),
})
export type CloudUser = Static<typeof CloudUser>

/** What can be had in a cloud at one moment, as its agent tells those who may use it. */
export const CloudOffer = Type.Object({
  flavors: Type.Array(OfferedFlavor, { maxItems: 2000 }),
  images: Type.Array(OfferedImage, { maxItems: 5000 }),
  /** Id of the image for services that name none. */
  defaultImage: Type.Optional(Text(255)),
  room: OfferedRoom,
  /** Whether there are spot machines, which the cloud may take back. */
  hasSpot: Type.Optional(Type.Boolean()),
  /** Bytes of user-data that the cloud takes. */
  maxUserDataBytes: Amount,
})
export type CloudOffer = Static<typeof CloudOffer>
