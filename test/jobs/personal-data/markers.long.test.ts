/** The system test has each case on the other storage. */
import { it } from 'vitest'
import { isPostgresNeeded } from '../../node/storage/postgres-server.ts'
import {
  expectNothingAfterErasure,
  expectNothingWithEncryption,
  expectValuesOnlyInRecords,
  expectWordsOnlyInRecords,
} from './checks.ts'

it.runIf(isPostgresNeeded)('keeps values only in their records, even if an error quotes them', () =>
  expectValuesOnlyInRecords('postgres'),
)

it('keeps even a plain word only in its record, with withholdErrorMessages', () =>
  expectWordsOnlyInRecords('sqlite'))

it.runIf(isPostgresNeeded)('stores no value with encryption', () =>
  expectNothingWithEncryption('postgres'),
)

it('keeps no value after an erasure', () => expectNothingAfterErasure('sqlite'))
