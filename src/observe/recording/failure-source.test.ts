import { expect, it } from 'vitest'
import { OperationRefusedError } from '../../client.ts'
import { StorageError } from '../../core/storage/index.ts'
import { RPC_CODES, RpcError } from '../../core/wire/index.ts'
import { failureSourceOf } from './failure-source.ts'

const full = new StorageError('storage_full', 'there is no room')
const lost = Object.assign(new Error('no answer'), { unreachedNodes: ['b'] })

it.each([
  full,
  new Error('the order was not saved', { cause: full }),
  new OperationRefusedError('there is no room', { errorCode: 'storage_failed' }),
  new RpcError({ code: RPC_CODES.executionFailed, message: '', details: 'StorageError: no room' }),
])('knows a failure of the storage by its type: %s', (error) => {
  expect(failureSourceOf(error)).toEqual({ is_storage: true })
})

it('names the nodes that a call could not reach', () => {
  expect(failureSourceOf(new Error('no price', { cause: lost }))).toEqual({ nodes: ['b'] })
})

it('concludes nothing from the words of an application, or from a value that cannot be read', () => {
  const { proxy, revoke } = Proxy.revocable({}, {})
  revoke()
  const circular = new Error('again')
  circular.cause = circular
  for (const error of [new Error('the storage unit on b has no disk'), null, 7, proxy, circular])
    expect(failureSourceOf(error)).toBeUndefined()
})
