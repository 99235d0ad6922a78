// This kind has moved. Re-exported for users who cloned the repository and edited messages/kinds.ts before release 1.1.0.
export { newOrder } from '../../demo/kinds/new-order/kind.ts';
