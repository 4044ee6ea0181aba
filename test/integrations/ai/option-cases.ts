/**
 * A use of each option of `streamText`. The names come from the SDK's type, so the type check fails
 * for a new option until it has a case here, or `serveChat` refuses it.
 */
import {
  isStepCount,
  Output,
  smoothStream,
  type streamText,
  type TextStreamPart,
  type ToolSet,
} from 'ai'
import type { AnswerOptions } from '../../../src/ai.ts'
import type { OWN_OPTIONS } from '../../../src/integrations/ai/chat-api.ts'

type SdkOption = keyof Parameters<typeof streamText>[0]
/** Each comparison sets these. */
type Always = 'model' | 'tools' | 'toolsContext' | 'onError' | 'onClose'
export type OptionName = Exclude<
  SdkOption | keyof AnswerOptions,
  (typeof OWN_OPTIONS)[number] | Always
>

/** Records what the application has seen, which must be the same with and without MPREG. */
export type Note = (value: unknown) => void
type Part = TextStreamPart<ToolSet>

/** Leaves out times and random ids. */
export function summary(event: unknown): unknown {
  const { error, finishReason, output, request, runtimeContext, stepNumber, ...more } =
    Object(event)
  return {
    ...{ finishReason, runtimeContext, stepNumber },
    text: more.text,
    output: typeof output === 'string' ? output : undefined,
    error: error && [error.name, error.statusCode],
    steps: more.steps?.map(({ text }: { text: string }) => text),
    tokens: more.usage?.totalTokens,
    warnings: more.warnings,
    call: more.toolCall?.toolCallId,
    result: more.toolOutput?.type,
    request: [typeof request?.body, request?.messages?.length],
    isTimeout: more.reason?.name === 'TimeoutError',
  }
}

const callback = (note: Note) => (event: unknown) => note(summary(event))

function telemetry(note: Note) {
  const begun = new Set<unknown>()
  const names = [
    'onStart',
    'onStepStart',
    'onLanguageModelCallEnd',
    'onStepEnd',
    'onEnd',
    'onAbort',
  ]
  const listener = (name: string) => (event: { callId: string }) => {
    if (name === 'onStart') begun.add(event.callId)
    note([name, begun.has(event.callId), summary(event)])
  }
  return { integrations: Object.fromEntries(names.map((name) => [name, listener(name)])) }
}

/** It numbers the deltas of the whole answer, rewrites preliminary results, and drops pings. */
function numbering() {
  let count = 0
  return new TransformStream<Part, Part>({
    transform(part, next) {
      if (part.type === 'text-delta') next.enqueue({ ...part, text: `${++count}${part.text}` })
      else if (part.type === 'tool-result' && part.preliminary)
        next.enqueue({ ...part, output: 'hidden' })
      else if (part.type !== 'ping') next.enqueue(part)
    },
  })
}

const repair: AnswerOptions['repairToolCall'] = async ({ toolCall }) => ({
  ...toolCall,
  toolName: 'find',
  input: '{"order":1}',
})
const include = () => ({ requestBody: true, requestMessages: true, rawChunks: true })

export const OPTION_CASES: { readonly [Name in OptionName]: (note: Note) => AnswerOptions[Name] } =
  {
    _internal: () => ({ now: () => 0 }),
    activeTools: () => ['find', 'count', 'pay', 'draft', 'program'],
    allowSystemInMessages: () => true,
    convertDataPart: () => (part) => ({ type: 'text', text: JSON.stringify(part.data) }),
    experimental_download: () => async (files) =>
      files.map(() => ({ data: Uint8Array.of(1), mediaType: 'image/png' })),
    experimental_include: include,
    experimental_onLanguageModelCallEnd: callback,
    experimental_onLanguageModelCallStart: callback,
    experimental_onStart: callback,
    experimental_onStepStart: callback,
    experimental_onToolCallFinish: callback,
    experimental_onToolCallStart: callback,
    experimental_refineToolInput: () => ({ find: () => ({ order: 5 }) }),
    experimental_repairToolCall: () => repair,
    experimental_sandbox: () => ({ description: 'a sandbox' }) as never,
    experimental_telemetry: telemetry,
    experimental_toolApprovalSecret: () => 'a secret',
    experimental_toolCallers: () => ({ find: ['program', 'AI_SDK_DIRECT_TOOL_CALL'] }) as never,
    experimental_transform: () => [numbering, smoothStream({ delayInMs: 1 })],
    frequencyPenalty: () => 0.1,
    headers: () => ({ 'x-team': 'sales' }),
    include,
    includeRawChunks: () => true,
    instructions: () => 'Be brief.',
    maxOutputTokens: () => 5_000,
    messageMetadata:
      () =>
      ({ part }) =>
        /^(?:start$|finish)/.test(part.type) ? { [part.type]: true } : undefined,
    onAbort: callback,
    onChunk(note) {
      let step: string[] = []
      return ({ chunk }) => {
        // The chunks of a failed call are followed by another `start-step`.
        if (chunk.type === 'start-step') step = []
        step.push(
          `${chunk.type} ${Object(chunk).text} ${Object(chunk).preliminary && Object(chunk).output}`,
        )
        if (chunk.type === 'finish-step') note(step.toSorted())
        if (['start', 'finish', 'error', 'abort'].includes(chunk.type)) note(chunk.type)
      }
    },
    onEnd: callback,
    onFinish: callback,
    onLanguageModelCallEnd: callback,
    onLanguageModelCallStart: callback,
    onStart: callback,
    onStepEnd: callback,
    onStepError: callback,
    onStepFinish: callback,
    onStepStart: callback,
    onToolExecutionEnd: callback,
    onToolExecutionStart: callback,
    onWarning: callback,
    output: () => Output.text(),
    prepareStep:
      () =>
      ({ steps }) => ({ instructions: `This follows "${steps.at(-1)?.text}".` }),
    presencePenalty: () => 0.2,
    providerOptions: () => ({
      openai: { store: false },
      anthropic: { disableParallelToolUse: true },
    }),
    reasoning: () => 'low',
    repairToolCall: () => repair,
    runtimeContext: () => ({ tenant: 'sales' }),
    seed: () => 7,
    sendReasoning: () => false,
    sendSources: () => true,
    stopSequences: () => ['END'],
    stopWhen: () => isStepCount(3),
    system: () => 'Be kind.',
    telemetry,
    temperature: () => 0.3,
    timeout: () => ({
      totalMs: 900_000,
      stepMs: 800_000,
      firstChunkMs: 700_000,
      chunkMs: 600_000,
      toolMs: 500_000,
    }),
    toolApproval: () => ({ pay: 'user-approval', ship: 'denied' }),
    toolCallConcurrency: () => 1,
    toolChoice: () => 'auto',
    toolOrder: () => ['pay', 'find'],
    topK: () => 4,
    topP: () => 0.5,
  }

/** A guardrail that ends the answer at the sign ⛔. */
export function guardrail({ stopStream }: { stopStream(): void }) {
  return new TransformStream<Part, Part>({
    transform(part, next) {
      if (part.type !== 'text-delta' || !part.text.includes('⛔')) return next.enqueue(part)
      stopStream()
      const end = { finishReason: 'content-filter', usage: {}, totalUsage: {}, response: {} }
      for (const type of ['finish-step', 'finish']) next.enqueue({ type, ...end } as Part)
    },
  })
}
