import { describe, expect, it } from 'vitest'
import { listenAdvice } from './listen-advice.ts'

describe('listenAdvice', () => {
  it.each([
    [
      'EADDRINUSE',
      'Another program uses that port: stop it, or set another port (0 chooses a free port).',
    ],
    [
      'EACCES',
      'This process has no permission for that port, as is usual below 1024: set another port.',
    ],
    ['EADDRNOTAVAIL', 'Check that host is an address of this machine.'],
    ['ENOTFOUND', 'Check that host is an address of this machine.'],
  ])('gives advice for %s', (code, advice) => {
    expect(
      listenAdvice(Object.assign(new Error('listen'), { code }), { host: 'host', port: 'port' }),
    ).toBe(advice)
  })
})
