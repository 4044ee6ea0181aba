import { describe, expect, it } from 'vitest'
import { checkJobOptions } from '../../jobs/client/check-job-options.ts'
import { checkClusterOptions } from '../../node/client/cluster/check-cluster-options.ts'
import {
  checkCallback,
  checkCommands,
  checkFunctionName,
  checkName,
  checkOptions,
  checkPatterns,
} from './check-options.ts'

describe('invalid options are refused before anything is sent', () => {
  it.each<[string, () => void, string]>([
    [
      'a time that is no number',
      () => checkOptions('call', { timeoutMs: Number.NaN }),
      "option 'timeoutMs' of call must be a number of milliseconds, 0 or more, got NaN",
    ],
    [
      'a time as text',
      () => checkOptions('connect', { url: 'ws://h', timeoutMs: '5000' }),
      'got "5000"',
    ],
    ['a time before now', () => checkOptions('request', { timeoutMs: -1 }), 'got -1'],
    [
      'an option with a typing error',
      () => checkOptions('call', { timeoutMS: 5 }),
      "call has no option 'timeoutMS'; there are kwargs, locs",
    ],
    [
      'half a message at a time',
      () => checkJobOptions('consume', { concurrency: 0.5 }),
      'must be a whole number from 1, got 0.5',
    ],
    [
      'a number of seconds that is not set',
      () => checkOptions('subscribe', { backlogSeconds: Number.NaN }),
      'must be a number of seconds',
    ],
    [
      'resources as one text',
      () => checkOptions('call', { locs: 'gpu' }),
      'must be a list of strings, got "gpu"',
    ],
    [
      'no options at all',
      () => checkOptions('call', null as never),
      'the options of call must be an object, got null',
    ],
    [
      'a function without a name',
      () => checkName('the name of a function', undefined),
      'the name of a function must be a non-empty string, got undefined',
    ],
    [
      'a call whose options come second',
      () => checkFunctionName({ timeoutMs: 5 }),
      'the options of a call come before the name',
    ],
    [
      'no node to connect to',
      () => checkOptions('connect', undefined as never),
      'connect needs the URL of a node, such as ws://',
    ],
    [
      'a cluster without nodes to begin with',
      () => checkClusterOptions('ws://h' as never),
      "such as { seeds: ['ws://",
    ],
    [
      'a command without a function',
      () => checkCommands([{ name: 'a' }]),
      "the function of command 'a' must be",
    ],
    ['no pattern', () => checkPatterns([]), 'topic patterns must be'],
    [
      'no receiver',
      () => checkCallback('the receiver', undefined),
      'the receiver must be a function, got undefined',
    ],
  ])('%s', (_what, check, message) => {
    expect(check).toThrow(
      expect.objectContaining({
        code: 'invalid_option',
        message: expect.stringContaining(message),
      }),
    )
  })

  it('but undefined options and an infinite timeout are accepted', () => {
    expect(() =>
      checkOptions('call', {
        timeoutMs: undefined,
        signal: new AbortController().signal,
        locs: ['gpu'],
      }),
    ).not.toThrow()
    expect(() =>
      checkOptions('connect', { url: 'ws://h', timeoutMs: Number.POSITIVE_INFINITY }),
    ).not.toThrow()
  })
})
