/** Exposes the shared settings as RPC functions, so that clients in any language can use them. */

import type { SystemFunction } from '../../../cluster/contract/index.ts'
import type { Call } from '../../../core/rpc/index.ts'
import { encodeJson, RawJson } from '../../../core/wire/index.ts'
import type { KeyCondition, KeyValue, KeyWrite } from '../key-values/key-value-table.ts'
import {
  declare,
  type FunctionContext,
  optional,
  text,
  timeoutOf,
  waitMsOf,
} from './function-context.ts'
import { listPage } from './list-page.ts'

const revisionAt = {
  type: 'int | None',
  default: null,
  doc: 'revision that the key must have; 0: it must not exist',
} as const
const by = optional('str', '', 'the person who changes it, for the audit log')

export function keyValueFunctions(context: FunctionContext): SystemFunction[] {
  return [...readFunctions(context), ...writeFunctions(context)]
}

function readFunctions(context: FunctionContext): SystemFunction[] {
  return [
    declare(
      'kv_get',
      'Returns the value of a key and its revision, or null.',
      'dict | None',
      { key: text('key') },
      async (call: Call, key: string) => {
        context.demandRead(call, key)
        return shown(await context.ask({ ask: 'get', key }, timeoutOf(call)))
      },
    ),
    declare(
      'kv_list',
      'Returns keys with a prefix, with their values: all of them, or a page.',
      'dict',
      {
        prefix: optional('str', '', 'how they begin'),
        after: optional(
          'str | None',
          null,
          'for a page: `next` of the page before, or an empty text for the first one; default: all at once, which fails beyond 20 MB',
        ),
      },
      async (call: Call, prefix: string, after: string | null) => {
        context.demandRead(call, prefix)
        if (after === null) {
          const { revision, values } = await context.ask({ ask: 'list', prefix }, timeoutOf(call))
          return { values: context.visible(call, values).map((value) => shown(value)), revision }
        }
        const { next, revision, values } = await listPage(
          context.ask,
          { prefix, after },
          () => timeoutOf(call),
          ({ key }) => context.isVisible(call, key),
        )
        return { values: values.map((value) => shown(value)), revision, next }
      },
    ),
    declare(
      'kv_watch',
      'Waits for changes of keys with a prefix.',
      'dict',
      {
        prefix: text('how the keys begin'),
        after: { type: 'int', doc: 'revision of the last change that is known' },
        wait_seconds: optional('float', 20, 'how long, at most 20'),
      },
      async (call: Call, prefix: string, after: number, seconds: number) => {
        context.demandRead(call, prefix)
        const waitMs = waitMsOf(call, seconds)
        const { changes, revision } = await context.ask(
          { ask: 'watch', prefix, after, waitMs },
          timeoutOf(call),
        )
        return {
          changes: context.visible(call, changes).map(({ key, value, revision: at }) => ({
            key,
            value: value === null ? null : new RawJson(value),
            revision: at,
          })),
          revision,
        }
      },
    ),
  ]
}

function writeFunctions(context: FunctionContext): SystemFunction[] {
  async function write(call: Call, writes: readonly KeyWrite[], expected: readonly KeyCondition[]) {
    for (const { key } of writes) context.demandWrite(call, key)
    for (const { key } of expected) context.demandRead(call, key)
    const answer = await context.ask(
      { ask: 'write', id: context.random.ulid(), expected, writes },
      timeoutOf(call),
    )
    return 'refused' in answer
      ? { written: false, revision: answer.refused.revision, key: answer.refused.key }
      : { written: true, revision: answer.revision }
  }

  return [
    declare(
      'kv_set',
      'Sets a key. With a revision, only if the key still has it.',
      'dict',
      { key: text('key'), value: { type: 'any', doc: 'any JSON value' }, revision: revisionAt, by },
      (call: Call, key: string, value: unknown, revision: number | null) =>
        write(call, [{ key, value: jsonText(value) }], conditionOn(key, revision)),
      { raw: true },
    ),
    declare(
      'kv_delete',
      'Deletes a key.',
      'dict',
      { key: text('key'), revision: revisionAt, by },
      (call: Call, key: string, revision: number | null) =>
        write(call, [{ key, value: null }], conditionOn(key, revision)),
    ),
    declare(
      'kv_write',
      'Changes several keys at once: all of them, or none.',
      'dict',
      {
        set: { type: 'dict', default: {}, doc: 'values by key' },
        delete: { type: 'list', default: [], doc: 'keys' },
        expected: {
          type: 'dict',
          default: {},
          doc: 'revisions that keys must have, by key; 0: it must not exist',
        },
      },
      (
        call: Call,
        set: Readonly<Record<string, unknown>>,
        deleted: readonly unknown[],
        expected: Readonly<Record<string, number>>,
      ) =>
        write(
          call,
          [
            ...Object.entries(set).map(([key, value]) => ({ key, value: encodeJson(value) })),
            ...deleted.map((key) => ({ key: String(key), value: null })),
          ],
          Object.entries(expected).map(([key, revision]) => ({ key, revision })),
        ),
    ),
  ]
}

function conditionOn(key: string, revision: number | null): KeyCondition[] {
  return revision === null ? [] : [{ key, revision }]
}

function jsonText(value: unknown): string {
  return value instanceof RawJson ? value.text : encodeJson(value)
}

function shown(found: KeyValue | null): object | null {
  return found && { key: found.key, value: new RawJson(found.value), revision: found.revision }
}
