// Our own rules for the linter. `.oxlintrc.json` says where they apply.
const SQLSTATE = /^((08|2[23]|4[02]|5[3578]|P0|\d[A-Z])\d{3}|\d[\dA-Z]P\d\d)$/;

const refuse = (selector, message) => ({
  create: (context) => ({ [selector]: (node) => context.report({ node, message }) }),
});

export default {
  meta: { name: 'own' },
  rules: {
    'is-error': refuse(
      'BinaryExpression[operator="instanceof"][right.name="Error"]',
      'it fails under Jest, use isError',
    ),
    'named-sqlstate': refuse(`Literal[value=${SQLSTATE}]`, 'name this SQLSTATE in db/errors.ts'),
  },
};
