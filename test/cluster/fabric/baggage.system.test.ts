/** Registers an OpenTelemetry SDK for the whole process, and follows its baggage over sockets. */
import { AsyncLocalStorage } from 'node:async_hooks'
import { type Context, context, propagation, ROOT_CONTEXT, trace } from '@opentelemetry/api'
import { expect, it } from 'vitest'
import { connect } from '../../../src/client-node.ts'
import { createSocketFabric } from '../../../src/testing.ts'

const storage = new AsyncLocalStorage<Context>()
context.setGlobalContextManager({
  active: () => storage.getStore() ?? ROOT_CONTEXT,
  with: (active, work, self, ...args) => storage.run(active, () => work.apply(self, args)),
  bind: (_active, target) => target,
  enable() {
    return this
  },
  disable() {
    return this
  },
})
propagation.setGlobalPropagator({
  fields: () => ['baggage'],
  inject(active, carrier, setter) {
    const value = propagation.getBaggage(active)?.getEntry('tenant')?.value
    if (value !== undefined) setter.set(carrier, 'baggage', `tenant=${value}`)
  },
  extract: (active, carrier, getter) =>
    withTenant(String(getter.get(carrier, 'baggage')).replace('tenant=', ''), active),
})

function withTenant(value: string, active = context.active()): Context {
  return propagation.setBaggage(active, propagation.createBaggage({ tenant: { value } }))
}

const tenant = () => propagation.getBaggage(context.active())?.getEntry('tenant')?.value ?? null

it.each([
  ['recorded', 1],
  ['not recorded', 0],
])('hands baggage to functions, jobs and subscribers if the trace is %s', async (_, traceFlags) => {
  const ids = { traceId: 'a'.repeat(32), spanId: 'b'.repeat(16), traceFlags }
  const startSpan = () =>
    Object.assign(trace.wrapSpanContext(ids), { isRecording: () => traceFlags === 1 })
  trace.disable()
  trace.setGlobalTracerProvider({ getTracer: () => ({ startSpan }) as never })
  await using fabric = await createSocketFabric({
    nodes: 2,
    settings: (index) => ({ enableDefaultQueue: index === 0 }),
    prepare(node, index) {
      node.register(index === 0 ? 'near' : 'far', tenant)
      if (index === 0) node.register('nested', () => node.call('far'))
    },
  })
  await fabric.agreement()
  await using client = await connect({ url: fabric.url(0) })
  const [handled, heard] = [Promise.withResolvers(), Promise.withResolvers()]
  await client.call('queue_create', 'mails', {})
  client.consume('mails', () => handled.resolve(tenant()))
  await client.subscribe('news', () => heard.resolve(tenant()))

  const seen = await context.with(withTenant('oak'), async () => {
    await client.send('mails', 1)
    await client.publish('news', 1)
    return [await client.call('near'), await client.call('far'), await client.call('nested')]
  })
  expect([...seen, await handled.promise, await heard.promise]).toEqual(Array(5).fill('oak'))
  expect([await client.call('near'), await client.call('far')]).toEqual([null, null])
})
