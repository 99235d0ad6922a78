/** UI strings for message search, loaded on demand. @satisfies {import('./texts.js').Texts} */
export const searchTexts = {
  'found.words': ['ID, key or title', 'ID, chave ou título'],
  'found.state': ['State', 'Estado'],
  'found.every-state': ['All states', 'Todos os estados'],
  'found.by.id': ['matches the ID', 'corresponde ao ID'],
  'found.by.key': ['matches the key', 'corresponde à chave'],
  'found.by.group': ['matches the group', 'corresponde ao grupo'],
  'found.start': [
    'Enter a message ID, the key of a message or a row, or words of a title.',
    'Digite o ID de uma mensagem, a chave de uma mensagem ou linha, ou palavras de um título.',
  ],
  'found.none': ['No message matches.', 'Nenhuma mensagem corresponde.'],
  'found.all': ['{n} {message|messages} found.', '{n} {mensagem encontrada|mensagens encontradas}.'],
  'found.part': [
    '{n} found so far, after searching {share} of all messages.',
    '{n} {encontrada|encontradas} até agora, após buscar em {share} das mensagens.',
  ],
  'found.continue': ['Continue the search', 'Continuar a busca'],
  'found.no-keys': ['Keys are only searched after a login.', 'As chaves só são buscadas depois de entrar.'],
  'found.login': ['Log in to search for messages.', 'Entre para buscar mensagens.'],
};
