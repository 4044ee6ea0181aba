import { testAnswerStories } from './answer-stories.ts'

testAnswerStories(() => [4, 5, 6, 7, 8, 9])
