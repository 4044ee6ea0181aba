/** The names under which workflows appear in contracts, rights and measurements. */

const WORKFLOW_PREFIX = 'workflow.'

export function workflowQueue(workflow: string): string {
  return WORKFLOW_PREFIX + workflow
}

/** Returns the workflow whose runs are in this queue, or undefined for any other queue. */
export function workflowOfQueue(queue: string): string | undefined {
  return queue.startsWith(WORKFLOW_PREFIX) ? queue.slice(WORKFLOW_PREFIX.length) : undefined
}

/** Returns the queue of a step that is measured under the name `WORKFLOW/STEP`. */
export function queueOfStep(measured: string): string {
  return workflowQueue(measured.slice(0, measured.indexOf('/')))
}

/** Returns the label `reason` of the open runs that wait for a job of this queue. */
export function jobWaitReason(queue: string): string {
  const child = workflowOfQueue(queue)
  return child === undefined ? `job of queue '${queue}'` : `workflow '${child}'`
}
