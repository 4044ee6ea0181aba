/** The headers of runs that wait for a slot. Migration 90 reads the first two as well. */

/** The `replaceKey` of a run. It is percent-encoded, so that SQL can find its end. */
export const RUN_REPLACES_HEADER = 'x-mpreg-run-replaces'

/** Marks a run that begins without waiting, because an ancestor has a slot of the same key. */
export const RUN_NESTED_HEADER = 'x-mpreg-run-nested'

/** The queues and fair keys of a run's ancestors. Only workers read it. */
export const RUN_ANCESTORS_HEADER = 'x-mpreg-run-ancestors'
