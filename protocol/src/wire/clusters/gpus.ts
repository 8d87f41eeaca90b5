import { type Static, Type } from 'typebox'

/** Maximum number of GPUs in one machine. */
export const MAX_GPUS = 64
export const MAX_GPU_MODEL_LENGTH = 40
/** Slurm hands out a GPU in this many shares. Halves, thirds, quarters, fifths and tenths come out even. */
export const SHARDS_PER_GPU = 60

export const GpuCount = Type.Integer({ minimum: 1, maximum: MAX_GPUS })

/** A GPU model. It is also the GRES type in Slurm, so it starts with a letter. */
export const GpuModel = Type.String({
  pattern: `^[a-z][a-z0-9-]{0,${MAX_GPU_MODEL_LENGTH - 1}}$`,
  description: 'a GPU model in lowercase, such as t4 or a100',
})

/** The GPUs of one machine, which are all of one model. */
export const Gpus = Type.Object({
  count: GpuCount,
  /** Absent if unknown. */
  model: Type.Optional(GpuModel),
})
export type Gpus = Static<typeof Gpus>
