/** Runs a tool, and turns what it returns or throws into a value that can be stored. */
import { messageForUsers } from '../../core/wire/index.ts'
import type { WrittenPart } from './chat-api.ts'

export type ToolOutcome = { readonly written?: readonly WrittenPart[] } & (
  | { readonly output?: unknown }
  | {
      readonly error: { readonly name: string; readonly message: string; readonly stack: unknown }
      /** Whether the application has written the message for its users. */
      readonly isForUsers?: boolean
    }
  | { readonly thrown: unknown }
)

const TOOL_FAILED = 'the tool has failed, and the log of the server says why'

/** @param show Gets each preliminary result of a tool that yields several. */
export async function outcomeOf(
  execute: () => unknown,
  show: (output: unknown) => void,
): Promise<ToolOutcome> {
  try {
    let output = await execute()
    if (Symbol.asyncIterator in Object(output)) {
      const results = output as AsyncIterable<unknown>
      output = undefined
      for await (output of results) show(output)
    }
    // The model learns of a result that is not JSON, as of any other failure of its tool.
    JSON.stringify(output)
    return { output }
  } catch (error) {
    if (!(error instanceof Error)) return { thrown: error ?? null }
    const written = messageForUsers(error)
    const { message, name, stack } = error
    return {
      error: { name, message: written ?? message, stack },
      isForUsers: written !== undefined,
    }
  }
}

/**
 * Returns or throws what the tool did. The user reads the text of the error, and so does the model,
 * which may repeat it. So any other error than one for users is only the `cause` of a fixed one.
 */
export function resultOf(outcome: ToolOutcome): unknown {
  const hidden = hiddenErrorOf(outcome)
  if (hidden !== undefined) throw new Error(TOOL_FAILED, hidden)
  if ('error' in outcome) throw Object.assign(new Error(outcome.error.message), outcome.error)
  return (outcome as { readonly output?: unknown }).output
}

/** Returns what the tool has thrown, unless the user may read it. */
export function hiddenErrorOf(outcome: ToolOutcome): { readonly cause: unknown } | undefined {
  if ('thrown' in outcome) return { cause: outcome.thrown }
  if (!('error' in outcome) || outcome.isForUsers) return undefined
  return { cause: Object.assign(new Error(outcome.error.message), outcome.error) }
}
