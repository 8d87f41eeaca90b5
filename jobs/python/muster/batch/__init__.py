"""All commands of the batch systems. The other modules use only `BatchSystem`."""
