/** The namespaces of the pairs that decide on the triggers of workflows. */
export const DEPLOYMENT_RECORDS = 'queue.deployments'
export const TRIGGER_LEASES = 'queue.triggers'
