import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { createVirtualEnv } from '../../../core/base/index.ts'
import { OwnEdges } from './own-edges.ts'
import { editedFields, editedHead, type HeaderPolicy } from './request-head.ts'
import { ticketIn } from './ticket.ts'
import { applicationHeaders, insideHeaders } from './trace-headers.ts'

const edges = new OwnEdges(createVirtualEnv({ seed: 1 }))
const UNSET = { scope: undefined, caller: undefined, context: undefined, step: undefined }
const OUTSIDE: HeaderPolicy = {
  own: (given) => applicationHeaders(given, undefined),
  sent: (own) => own,
}
const INSIDE: HeaderPolicy = {
  ...OUTSIDE,
  sent: (own) => insideHeaders(edges, { ...UNSET, host: 'stock', traceKey: 'key' }, own),
}
const PARENT = `00-${'a'.repeat(32)}-${'b'.repeat(16)}-01`

const fields = fc
  .tuple(
    fc.subarray([
      ['Host', 'stock'],
      ['accept', '*/*'],
      ['x-note', '$& $1'],
    ]),
    fc.subarray([['TraceParent', PARENT]]),
    fc.option(fc.stringMatching(/^[a-z]{1,5}=[\w$&]{1,8}(?:, ?[a-z]{1,5}=\w{1,8}){0,3}$/)),
  )
  .map(([others, parent, state]) => [
    ...parent,
    ...others,
    ...(state ? [['tracestate', state]] : []),
  ])
const headOf = (lines: readonly string[][]): string =>
  ['GET / HTTP/1.1', ...lines.map((line) => line.join(': '))].join('\r\n')

it('gives an outside host the first head, however many services have passed it on', async () => {
  const property = fc.property(fields, fc.nat(3), (lines, hops) => {
    let [head, ofHttp2] = [headOf(lines), Object.fromEntries(lines)]
    for (let left = hops; left > 0; left--) {
      head = editedHead(head, INSIDE)
      ofHttp2 = editedFields(ofHttp2, INSIDE)
      expect(
        head
          .match(/traceparent|mpreg-edge/gi)
          ?.map((one) => one.length)
          .sort(),
      ).toEqual([10, 11])
      expect(ticketIn(ofHttp2.tracestate)).toBeDefined()
    }
    expect(editedHead(head, OUTSIDE)).toBe(headOf(lines))
    expect(editedFields(ofHttp2, OUTSIDE)).toEqual(Object.fromEntries(lines))
  })
  await fc.assert(property)
})

it.each([
  [
    'a repeated header',
    [
      ['tracestate', 'a=1'],
      ['tracestate', 'b=2'],
    ],
  ],
  ['a full tracestate', [['tracestate', Array.from({ length: 32 }, (_, n) => `k${n}=1`).join()]]],
  ['a long tracestate', [['tracestate', `a=${'1'.repeat(500)}`]]],
  ['a signature that names a header', [['authorization', 'SignedHeaders=host;traceparent']]],
  [
    'a signature and a tracestate',
    [
      ['x-hub-signature', 'AA'],
      ['tracestate', 'a=1'],
    ],
  ],
])('leaves a request with %s as it is', (_, lines) => {
  expect(editedHead(headOf(lines), INSIDE)).toBe(headOf(lines))
})
