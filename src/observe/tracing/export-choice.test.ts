import { expect, it } from 'vitest'
import { chooseExport } from './export-choice.ts'

const UNSET = { otlpEndpoint: null, otlpFromEnvironment: false, tracingSampleRatio: 1 }
const SET = { ...UNSET, otlpEndpoint: 'http://127.0.0.1:4318' }
const FROM_ENVIRONMENT = { ...UNSET, otlpFromEnvironment: true }
const COLLECTOR = { OTEL_EXPORTER_OTLP_ENDPOINT: 'http://127.0.0.1:9/' }

it.each([
  ['OTEL_SDK_DISABLED', 'TRUE'],
  ['OTEL_TRACES_EXPORTER', 'none'],
  ['OTEL_TRACES_SAMPLER', 'always_off'],
])('exports nothing if %s is %s, and says why', (name, value) => {
  expect(chooseExport(SET, { [name]: value })).toMatchObject({
    endpoint: undefined,
    warnings: [expect.stringContaining(name)],
  })
})

it("uses the environment's collector only when asked to, and prefers the setting", () => {
  expect(chooseExport(UNSET, COLLECTOR).endpoint).toBeUndefined()
  expect(chooseExport(FROM_ENVIRONMENT, COLLECTOR)).toMatchObject({
    endpoint: 'http://127.0.0.1:9/',
    isExact: false,
  })
  const traces = { ...COLLECTOR, OTEL_EXPORTER_OTLP_TRACES_ENDPOINT: 'http://127.0.0.1:9/spans' }
  expect(chooseExport(FROM_ENVIRONMENT, traces)).toMatchObject({
    endpoint: 'http://127.0.0.1:9/spans',
    isExact: true,
  })
  expect(chooseExport({ ...SET, otlpFromEnvironment: true }, traces).endpoint).toBe(
    SET.otlpEndpoint,
  )
})

it('warns about a collector that it cannot use, without repeating a password', () => {
  for (const environment of [
    { OTEL_EXPORTER_OTLP_ENDPOINT: 'localhost:4318' },
    { OTEL_EXPORTER_OTLP_ENDPOINT: 'http://me:hunter2@127.0.0.1:9' },
    { ...COLLECTOR, OTEL_EXPORTER_OTLP_PROTOCOL: 'grpc' },
  ])
    expect(chooseExport(FROM_ENVIRONMENT, environment)).toMatchObject({
      endpoint: undefined,
      warnings: [expect.not.stringContaining('hunter2')],
    })
})

it("samples by the environment's sampler unless a ratio is set", () => {
  const ratio = (sampler: string, argument: string, settings = SET) => {
    const environment = { OTEL_TRACES_SAMPLER: sampler, OTEL_TRACES_SAMPLER_ARG: argument }
    const { sampleRatio, warnings } = chooseExport(settings, environment)
    return [sampleRatio, warnings.length]
  }
  expect(ratio('parentbased_traceidratio', '0.25')).toEqual([0.25, 0])
  expect(ratio('parentbased_always_off', '')).toEqual([0, 0])
  expect(ratio('traceidratio', '0.25', { ...SET, tracingSampleRatio: 0.5 })).toEqual([0.5, 0])
  expect(ratio('traceidratio', 'half')).toEqual([1, 1])
  expect(ratio('xray', '')).toEqual([1, 1])
})
