/** Helpers to preview and run operator actions, as if they had been requested from the node oak. */
import type { ActionDefinition } from '../../src/cluster/contract/index.ts'

const ORDER = {
  name: 'oak',
  target: 'oak',
  id: '1',
  at: 0,
  actor: 'ada',
  address: '127.0.0.1',
  reason: null,
  isResumed: false,
}

/**
 * @param api The API on which the actions operate.
 * @returns A function that looks up an action by name.
 */
export function triedActions(actions: readonly ActionDefinition[], api: unknown) {
  return (name: string) => {
    const action = actions.find((one) => one.name === name)
    if (action === undefined) throw new Error(`no action ${name}`)
    return {
      preview: async (input: Record<string, unknown> = {}, isForced = false) =>
        action.preview(api, { ...ORDER, input, isForced }),
      run: async (input: Record<string, unknown> = {}, isForced = false) =>
        action.run(api, { ...ORDER, input, isForced }),
    }
  }
}
