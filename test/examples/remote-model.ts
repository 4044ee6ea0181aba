/**
 * Loaded with `--import`, this module takes the place of the assistant's model. It streams its
 * tokens from the test's server, so that the test decides how far an answer has come.
 */
import { registerHooks } from 'node:module'

registerHooks({
  resolve: (specifier, context, next) =>
    next(
      specifier === './model.ts' && context.parentURL?.endsWith('/assistant/agent.ts')
        ? import.meta.url
        : specifier,
      context,
    ),
})

export async function* generate(_messages: unknown, signal: AbortSignal): AsyncGenerator<string> {
  const { body } = await fetch(`${process.env.MODEL_URL}/${process.pid}`, { signal })
  for await (const text of body?.pipeThrough(new TextDecoderStream()) ?? [])
    yield* text.split(/(?= )/)
}
