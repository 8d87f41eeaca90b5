/**
 * A sweep of `muster run` queues one job for each task, but each job takes many tasks if they are short. So the sweep
 * states its demand: the number of jobs that it has work for. Workers are launched only for those.
 *
 * This is the age of a job at which its demand is ignored, because the process that raises it may have been killed.
 */
export const SWEEP_DEMAND_SECONDS = 600
