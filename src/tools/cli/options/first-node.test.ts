import { describe, expect, it } from 'vitest'
import { CommandFailure, UsageError } from '../output/outcome.ts'
import { firstNode, thoseThatAnswer } from './first-node.ts'

const gone = new CommandFailure('nothing listens there')
const closed = new UsageError('set MPREG_TOKEN')

describe('when none of several nodes answers', () => {
  const ways = {
    'asked one after the other': (failures: readonly Error[]) =>
      firstNode(failures.map((_, at) => `ws://a:${at}`).join(), (url) =>
        Promise.reject(failures[Number(url.at(-1))]),
      ),
    'asked at once': (failures: readonly Error[]) =>
      thoseThatAnswer(Object.keys(failures), (at) => Promise.reject(failures[Number(at)])),
  }

  it.each(Object.entries(ways))(
    '%s: reports a missing token if one of the nodes requires it',
    async (_, ask) => {
      await expect(ask([gone, closed])).rejects.toBeInstanceOf(UsageError)
      await expect(ask([gone, gone])).rejects.toBeInstanceOf(CommandFailure)
    },
  )
})
