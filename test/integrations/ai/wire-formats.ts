/** Writes a reply as the Server-Sent Events of Anthropic's API and of both APIs of OpenAI. */

export type Api = 'anthropic' | 'chat' | 'responses'
export const APIS: readonly Api[] = ['anthropic', 'chat', 'responses']

/** Only the API `responses` has pictures, and the API `chat` has no thoughts. */
export type Block =
  | { readonly text: string }
  | { readonly thought: string }
  | { readonly tool: string; readonly input: unknown }
  | { readonly picture: string }

export type Finish = 'stop' | 'tools' | 'length' | 'refusal'

export interface WireFormat {
  readonly start: readonly object[]
  /** Returns the events with the content of a block, and those that close it. */
  block(block: Block, id: string, index: number): readonly [object[], object[]]
  finish(finish: Finish): object[]
  error(message: string): object
}

/** Splits a text into at most four deltas. */
function deltasOf(text: string): string[] {
  const characters = [...text]
  const size = Math.ceil(characters.length / 4)
  const deltas = [0, 1, 2, 3].map((at) => characters.slice(at * size, (at + 1) * size).join(''))
  return deltas.filter((delta) => delta !== '')
}

const argumentsOf = (input: unknown) => (typeof input === 'string' ? input : JSON.stringify(input))

const anthropic: WireFormat = {
  start: [{ type: 'message_start', message: { id: 'msg', usage: { input_tokens: 3 } } }],
  block(block, id, index) {
    const start = (content_block: object) => ({ type: 'content_block_start', index, content_block })
    const delta = (delta: object) => ({ type: 'content_block_delta', index, delta })
    const stop = { type: 'content_block_stop', index }
    if ('text' in block) {
      const deltas = deltasOf(block.text).map((text) => delta({ type: 'text_delta', text }))
      return [[start({ type: 'text', text: '' }), ...deltas], [stop]]
    }
    if ('thought' in block) {
      const deltas = deltasOf(block.thought).map((thinking) =>
        delta({ type: 'thinking_delta', thinking }),
      )
      const signature = delta({ type: 'signature_delta', signature: `signature-${id}` })
      return [
        [start({ type: 'thinking', thinking: '' }), ...deltas],
        [signature, stop],
      ]
    }
    if (!('tool' in block)) return [[], []]
    const deltas = deltasOf(argumentsOf(block.input)).map((partial_json) =>
      delta({ type: 'input_json_delta', partial_json }),
    )
    return [[start({ type: 'tool_use', id: `call_${id}`, name: block.tool }), ...deltas], [stop]]
  },
  finish(finish) {
    const reasons = {
      stop: 'end_turn',
      tools: 'tool_use',
      length: 'max_tokens',
      refusal: 'refusal',
    }
    const delta = { stop_reason: reasons[finish] }
    return [{ type: 'message_delta', delta, usage: { output_tokens: 5 } }, { type: 'message_stop' }]
  },
  error: (message) => ({ type: 'error', error: { type: 'overloaded_error', message } }),
}

const choice = (delta: object, finish_reason?: string) => ({
  id: 'chat',
  created: 1,
  choices: [{ index: 0, delta, finish_reason }],
})

const chat: WireFormat = {
  start: [choice({ role: 'assistant' })],
  block(block, id, index) {
    if ('text' in block) return [deltasOf(block.text).map((content) => choice({ content })), []]
    if (!('tool' in block)) return [[], []]
    const call = (fields: object) => choice({ tool_calls: [{ index, ...fields }] })
    const start = {
      id: `call_${id}`,
      type: 'function',
      function: { name: block.tool, arguments: '' },
    }
    const deltas = deltasOf(argumentsOf(block.input)).map((text) =>
      call({ function: { arguments: text } }),
    )
    return [[call(start), ...deltas], []]
  },
  finish(finish) {
    const reasons = {
      stop: 'stop',
      tools: 'tool_calls',
      length: 'length',
      refusal: 'content_filter',
    }
    return [{ ...choice({}, reasons[finish]), usage: { prompt_tokens: 3, completion_tokens: 5 } }]
  },
  error: (message) => ({ error: { type: 'server_error', message } }),
}

const responses: WireFormat = {
  start: [{ type: 'response.created', response: { id: 'resp', created_at: 1, model: 'gpt-5' } }],
  block(block, id, output_index) {
    const event = (type: string, fields: object) => ({
      type: `response.${type}`,
      item_id: id,
      output_index,
      ...fields,
    })
    const added = (item: object) => event('output_item.added', { item: { id, ...item } })
    const done = (item: object) => event('output_item.done', { item: { id, ...item } })
    const deltas = (type: string, text: string) =>
      deltasOf(text).map((delta) => event(`${type}.delta`, { delta, summary_index: 0 }))
    if ('text' in block)
      return [
        [added({ type: 'message' }), ...deltas('output_text', block.text)],
        [done({ type: 'message' })],
      ]
    if ('thought' in block) {
      const item = { type: 'reasoning', encrypted_content: `encrypted-${id}` }
      const part = (state: string) => event(`reasoning_summary_part.${state}`, { summary_index: 0 })
      return [
        [added(item), part('added'), ...deltas('reasoning_summary_text', block.thought)],
        [part('done'), done(item)],
      ]
    }
    if ('picture' in block) {
      const type = 'image_generation_call'
      return [[added({ type })], [done({ type, result: block.picture })]]
    }
    const text = argumentsOf(block.input)
    const call = { type: 'function_call', call_id: `call_${id}`, name: block.tool }
    return [
      [added({ ...call, arguments: '' }), ...deltas('function_call_arguments', text)],
      [done({ ...call, arguments: text, status: 'completed' })],
    ]
  },
  finish(finish) {
    const usage = { input_tokens: 3, output_tokens: 5 }
    if (finish === 'stop' || finish === 'tools')
      return [{ type: 'response.completed', response: { usage } }]
    const reason = finish === 'length' ? 'max_output_tokens' : 'content_filter'
    return [{ type: 'response.incomplete', response: { usage, incomplete_details: { reason } } }]
  },
  error: (message) => ({
    type: 'error',
    sequence_number: 9,
    error: { type: 'server_error', code: 'server_error', message },
  }),
}

export const WIRE_FORMATS: Readonly<Record<Api, WireFormat>> = { anthropic, chat, responses }
