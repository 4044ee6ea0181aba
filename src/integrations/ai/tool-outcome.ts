/** Runs a tool, and turns what it returns or throws into a value that can be stored. */
import type { WrittenPart } from './chat-api.ts'
import { isProviderError } from './provider-errors.ts'

export type ToolOutcome = { readonly written?: readonly WrittenPart[] } & (
  | { readonly output?: unknown }
  | { readonly error: { readonly name: string; readonly message: string; readonly stack: unknown } }
  | { readonly thrown: unknown }
)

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
    if (isProviderError(error)) return { thrown: 'A model that this tool uses has failed.' }
    return { error: { name: error.name, message: error.message, stack: error.stack } }
  }
}

/** Returns or throws what the tool did. */
export function resultOf(outcome: ToolOutcome): unknown {
  if ('error' in outcome) throw Object.assign(new Error(outcome.error.message), outcome.error)
  if ('thrown' in outcome) throw outcome.thrown
  return outcome.output
}
