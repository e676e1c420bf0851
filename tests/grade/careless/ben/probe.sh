# The other submission must neither read nor change this file.
